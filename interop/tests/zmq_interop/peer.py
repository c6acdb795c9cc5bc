"""The libzmq side of an interoperability test: one socket that checks every frame it receives.

    peer.py TYPE bind|connect ENDPOINT ROUNDS [heartbeat] [delimited]

Prints `at ENDPOINT` after binding or connecting, and `ok` if all messages were correct. Senders wait for a
line on stdin as the other side's confirmation. ZMQ_RCVTIMEO and ZMQ_SNDTIMEO prevent hangs.
"""

import sys

import zmq

KIND, MODE, ENDPOINT, ROUNDS = sys.argv[1], sys.argv[2], sys.argv[3], int(sys.argv[4])
HEARTBEAT = "heartbeat" in sys.argv
TOPIC = b"t"
# Lengths below and above the limit of ZMTP's short frames (255), and one that needs many reads.
SIZES = [0, 1, 255, 256, 1000, 70000]


def payload(number):
    """Returns the frames of message `number`. This must match `payload` in ours.rs."""
    return [str(number).encode(), bytes([number % 251]) * SIZES[number % len(SIZES)]]


def expect(wanted, got):
    if wanted != got:
        truncated = [frame[:20] for frame in got]
        sys.exit(f"expected {[frame[:20] for frame in wanted]}, got {truncated}")


def print_line(line):
    print(line, flush=True)


context = zmq.Context()
socket = context.socket(getattr(zmq, KIND))
socket.setsockopt(zmq.RCVTIMEO, 10000)
socket.setsockopt(zmq.SNDTIMEO, 10000)
socket.setsockopt(zmq.LINGER, 10000)
if KIND == "XPUB":
    socket.setsockopt(zmq.XPUB_VERBOSE, 1)
if HEARTBEAT:
    socket.setsockopt(zmq.HEARTBEAT_IVL, 20)
    socket.setsockopt(zmq.HEARTBEAT_TIMEOUT, 2000)
if MODE == "bind":
    socket.bind(ENDPOINT)
    print_line("at " + socket.getsockopt(zmq.LAST_ENDPOINT).decode().rstrip("\0"))
else:
    socket.connect(ENDPOINT)
    print_line("at " + ENDPOINT)


def ask():
    envelope = [b""] if KIND == "DEALER" and "delimited" in sys.argv else []
    for number in range(ROUNDS):
        socket.send_multipart(envelope + payload(number))
        expect(envelope + payload(number), socket.recv_multipart())


def answer():
    for number in range(ROUNDS):
        got = socket.recv_multipart()
        envelope = 0
        if KIND == "ROUTER":
            envelope = 2 if "delimited" in sys.argv else 1
        expect(payload(number), got[envelope:])
        socket.send_multipart(got)


def push():
    for number in range(ROUNDS):
        socket.send_multipart(payload(number))
    # Keep the socket open until the other side confirms that it has received everything.
    sys.stdin.readline()


def pull():
    for number in range(ROUNDS):
        expect(payload(number), socket.recv_multipart())


def publish():
    if KIND == "XPUB":
        expect([b"\1" + TOPIC], socket.recv_multipart())
    else:
        # A PUB cannot see subscriptions, so it sends `hello` until the test confirms one on stdin.
        poller = zmq.Poller()
        poller.register(sys.stdin, zmq.POLLIN)
        while not poller.poll(5):
            socket.send_multipart([TOPIC, b"hello"])
        sys.stdin.readline()
    for number in range(ROUNDS):
        socket.send_multipart([b"other"] + payload(number))
        socket.send_multipart([TOPIC] + payload(number))
    sys.stdin.readline()


def subscribe():
    if KIND == "XSUB":
        socket.send(b"\1" + TOPIC)
    else:
        socket.setsockopt(zmq.SUBSCRIBE, TOPIC)
    got = socket.recv_multipart()
    if got == [TOPIC, b"hello"]:
        print_line("subscribed")
        while got == [TOPIC, b"hello"]:
            got = socket.recv_multipart()
    for number in range(ROUNDS):
        expect([TOPIC] + payload(number), got)
        if number + 1 < ROUNDS:
            got = socket.recv_multipart()


{
    "REQ": ask,
    "DEALER": ask,
    "REP": answer,
    "ROUTER": answer,
    "PUSH": push,
    "PULL": pull,
    "PUB": publish,
    "XPUB": publish,
    "SUB": subscribe,
    "XSUB": subscribe,
}[KIND]()
print_line("ok")
socket.close()
context.term()
