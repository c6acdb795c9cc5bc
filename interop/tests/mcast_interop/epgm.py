"""A libzmq publisher or subscriber over epgm.

epgm.py publish ADDRESS COUNT
    Sends COUNT two-part messages: `topic`, and a number padded with dots to 100 bytes.
epgm.py subscribe ADDRESS COUNT
    Prints the numbers of COUNT messages, one per line. Gives up after 20 s without a message.
"""

import sys
import time

import zmq

role, address, count = sys.argv[1], sys.argv[2], int(sys.argv[3])
context = zmq.Context()
socket = context.socket(zmq.PUB if role == "publish" else zmq.SUB)
# These options give a window of 8,333 packets on both sides, so no packet expires during a test.
socket.setsockopt(zmq.RATE, 10_000)
socket.setsockopt(zmq.RECOVERY_IVL, 10_000)
endpoint = f"epgm://{address};239.192.1.1:5555"
if role == "publish":
    socket.connect(endpoint)
    # PGM only guarantees delivery from the first packet that a subscriber receives. The subscriber is
    # already running, so at least one of these warm-up messages reaches it.
    for _ in range(100):
        socket.send_multipart([b"hello"])
        time.sleep(0.01)
    for number in range(count):
        socket.send_multipart([b"topic", str(number).encode().ljust(100, b".")])
        time.sleep(0.002)
    # Stay alive to send repairs. The test kills this process once the subscriber has everything.
    time.sleep(120)
else:
    socket.setsockopt(zmq.SUBSCRIBE, b"topic")
    socket.setsockopt(zmq.RCVTIMEO, 20_000)
    socket.connect(endpoint)
    try:
        for _ in range(count):
            topic, text = socket.recv_multipart()
            print(text.rstrip(b".").decode(), flush=True)
    except zmq.Again:
        print("timed out after 20 s without a message", file=sys.stderr)
context.destroy(linger=0)
