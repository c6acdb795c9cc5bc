"""A publisher, a broker and a subscriber: `pubsub.py ROLE HOST:PORT`, with the broker's address.

Publishers connect to the broker's first port, and subscribers to the next one.
"""

import os
import sys
import time
from pathlib import Path

import zmq

CONTEXT = zmq.Context()


def report(verb: str, sample: str) -> None:
    """Prints a line for the experiment's log of operations."""
    print(f"@{verb} sample {sample} {time.time_ns() // 1000}")


def broker(host: str, port: int) -> None:
    """Forwards samples to the subscribers, and subscriptions to the publishers."""
    subscribers = CONTEXT.socket(zmq.XPUB)
    subscribers.bind(f"tcp://{host}:{port + 1}")
    publishers = CONTEXT.socket(zmq.XSUB)
    publishers.bind(f"tcp://{host}:{port}")
    zmq.proxy(publishers, subscribers)


def subscriber(host: str, port: int) -> None:
    """Reports each sample that arrives."""
    socket = CONTEXT.socket(zmq.SUB)
    socket.subscribe("")
    handshakes = socket.get_monitor_socket(zmq.EVENT_HANDSHAKE_SUCCEEDED)
    socket.connect(f"tcp://{host}:{port + 1}")
    handshakes.recv_multipart()
    print("@subscribe sample")
    Path(os.environ["DATA"], "connected").touch()

    while True:
        report("ok", socket.recv_string())


def publisher(host: str, port: int) -> None:
    """Publishes `rate` samples per second for `seconds`."""
    socket = CONTEXT.socket(zmq.XPUB)
    # Drop samples while the broker is down, instead of queueing them.
    socket.setsockopt(zmq.IMMEDIATE, 1)
    socket.connect(f"tcp://{host}:{port}")
    # Samples are dropped until the first subscription has arrived.
    socket.recv()

    rate = int(os.environ["rate"])
    seconds = int(os.environ["seconds"])
    start = time.monotonic()
    for number in range(rate * seconds):
        time.sleep(max(0, start + number / rate - time.monotonic()))
        # The process ID keeps the samples of several publishers, or of a restarted one, apart.
        sample = f"{os.getpid()}-{number}"
        report("publish", sample)
        socket.send_string(sample)
    CONTEXT.destroy(linger=1000)


if __name__ == "__main__":
    role, address = sys.argv[1:]
    host, port = address.split(":")
    {"broker": broker, "subscriber": subscriber, "publisher": publisher}[role](host, int(port))
