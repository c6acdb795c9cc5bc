"""A pyzmq socket for lab 12's gateway, with heartbeats: `peer.py pub|sub ENDPOINT TOPIC`.

`pub` publishes the lines of stdin, alternately as two frames and as one. `sub` subscribes to the prefix
TOPIC, and prints the topic and payload of each message. On stderr, `pub` prints `ready` once it can send, and
both print `disconnected` if a heartbeat is not answered or the connection ends for another reason.
"""

import os
import sys
import threading

import zmq
from zmq.utils.monitor import recv_monitor_message


def exit_on_disconnect(monitor: zmq.Socket) -> None:
    recv_monitor_message(monitor)
    print("disconnected", file=sys.stderr, flush=True)
    os._exit(1)


def main() -> None:
    kind, endpoint, topic = sys.argv[1], sys.argv[2], sys.argv[3].encode()
    # A PUB drops messages until the gateway's subscription arrives. An XPUB can wait for it.
    socket = zmq.Context().socket(zmq.XPUB if kind == "pub" else zmq.SUB)
    socket.sndhwm = 0
    socket.heartbeat_ivl = 100
    socket.heartbeat_timeout = 5_000
    monitor = socket.get_monitor_socket(zmq.EVENT_DISCONNECTED)
    threading.Thread(target=exit_on_disconnect, args=(monitor,), daemon=True).start()
    socket.connect(endpoint)
    if kind == "pub":
        socket.recv()
        print("ready", file=sys.stderr, flush=True)
        for number, line in enumerate(sys.stdin.buffer):
            payload = line.removesuffix(b"\n")
            socket.send_multipart([topic, payload] if number % 2 else [topic + b" " + payload])
        threading.Event().wait()
    socket.subscribe(topic)
    while True:
        sys.stdout.buffer.write(b" ".join(socket.recv_multipart()) + b"\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main()
