"""A kazoo client whose server restarts without its data. It must continue with a new session."""

import sys

from kazoo.client import KazooClient
from kazoo.retry import KazooRetry

client = KazooClient(sys.argv[1], timeout=10)
client.start()
for name in ("/one", "/two", "/three"):
    client.create(name)
print(sorted(client.get_children("/")), flush=True)
print("restart the server", flush=True)
sys.stdin.readline()
again = KazooRetry(max_tries=-1, max_delay=1, deadline=60, ignore_expire=True)
print(sorted(again(client.get_children, "/")), flush=True)
again(client.create, "/four")
print(sorted(client.get_children("/")), flush=True)
client.stop()
