"""A kazoo contender that waits for lab 06's. A line of input makes it try its lock, and then contend."""

import sys

from kazoo.client import KazooClient


def lead() -> None:
    """Leads until the next line of input."""
    print("leading", flush=True)
    sys.stdin.readline()


client = KazooClient(sys.argv[1], timeout=40)
client.start()
while sys.stdin.readline():
    election = client.Election("/election")
    election.lock = client.Lock("/election", extra_lock_patterns=["-write-"])
    print("free" if election.lock.acquire(blocking=False) else "taken", flush=True)
    election.lock.release()
    election.run(lead)
client.stop()
