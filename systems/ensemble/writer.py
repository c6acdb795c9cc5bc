"""Writes one znode repeatedly: `writer.py SECONDS HOST:PORT…`. Clients use the second port."""

import os
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
from kazoo.handlers.threading import KazooTimeoutError

PAUSE_SECONDS = 0.02
TIMEOUT_SECONDS = 10


def report(verb: str, number: int) -> None:
    """Prints a line for the experiment's log of operations."""
    print(f"@{verb} write {number} {time.time_ns() // 1000}")


def connect(members: list[str]) -> KazooClient:
    """Opens a session that reconnects at a fixed interval, because a backoff would prolong each outage."""
    hosts = []
    for member in members:
        host, port = member.split(":")
        hosts.append(f"{host}:{int(port) + 1}")
    retry = {"max_tries": -1, "delay": 0.1, "backoff": 1}
    client = KazooClient(",".join(hosts), timeout=TIMEOUT_SECONDS, connection_retry=retry)
    client.start()
    return client


def main() -> None:
    """Writes until the time is up."""
    deadline = time.monotonic() + int(sys.argv[1])
    client = connect(sys.argv[2:])
    path = "/" + os.environ["NODE"]
    client.retry(client.ensure_path, path)

    number = 0
    while time.monotonic() < deadline:
        number += 1
        report("start", number)
        try:
            client.set_async(path, str(number).encode()).get(timeout=TIMEOUT_SECONDS)
            report("ok", number)
        except (KazooException, KazooTimeoutError):
            report("fail", number)
        time.sleep(PAUSE_SECONDS)
    client.stop()


if __name__ == "__main__":
    main()
