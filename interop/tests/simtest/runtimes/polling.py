"""Polls stdin in a loop that never sleeps."""

import json
import os
import select
import time

from threads import reply

while True:
    if select.select([0], [], [], 0)[0]:
        for line in os.read(0, 1 << 16).splitlines():
            time.sleep(0.05)
            reply(json.loads(line))
