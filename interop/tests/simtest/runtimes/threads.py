"""Answers each request on its own thread."""

import json
import os
import sys
import threading
import time
import uuid
from typing import Any


def reply(request: dict[str, Any]) -> None:
    """Prints the reply to `request`, with an id that depends on every common source of randomness."""
    body = {
        "type": request["body"]["type"] + "_ok",
        "in_reply_to": request["body"]["msg_id"],
        "id": [str(uuid.uuid4()), time.time_ns(), os.getpid(), hash("text")],
    }
    line = json.dumps({"src": request["dest"], "dest": request["src"], "body": body})
    os.write(1, f"{line}\n".encode())


if __name__ == "__main__":
    for text in sys.stdin:
        threading.Timer(0.05, reply, [json.loads(text)]).start()
