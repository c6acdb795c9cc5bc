"""The two nodes with which stock_kernel.py measures a path.

link_probe.py send COUNT INTERVAL_MS   sends datagrams that are frames of 1,000 bytes to the node `receiver`
link_probe.py receive                  prints the latency of each in ms, until none has arrived for 1 s
"""

import os
import socket
import sys
import time
from pathlib import Path

# The headers of Ethernet, IP and UDP have 42 bytes.
PAYLOAD_BYTES = 958


def send(udp: socket.socket, count: int, interval_ms: float) -> None:
    host, port = os.environ["AT_receiver"].split(":")
    start = time.monotonic()
    for number in range(count):
        due = start + number * interval_ms / 1000
        time.sleep(max(0, due - time.monotonic()))
        udp.sendto(str(due).ljust(PAYLOAD_BYTES).encode(), (host, int(port)))
    while not Path("done").exists():
        time.sleep(0.1)


def receive(udp: socket.socket) -> None:
    udp.bind((os.environ["IP"], int(os.environ["PORT"])))
    Path("ready").touch()
    try:
        while True:
            due = float(udp.recv(PAYLOAD_BYTES))
            print(1000 * (time.monotonic() - due))
            udp.settimeout(1)
    except socket.timeout:
        sys.stdout.flush()
        Path("done").touch()


if __name__ == "__main__":
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        if sys.argv[1] == "send":
            send(probe, int(sys.argv[2]), float(sys.argv[3]))
        else:
            receive(probe)
