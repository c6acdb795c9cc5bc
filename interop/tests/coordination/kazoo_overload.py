"""Checks that kazoo's pipelined writes take effect without a gap while an ensemble is overloaded.

The argument is lab 10's program. Run this in new network and PID namespaces, and in an empty directory.
"""

import subprocess
import sys
import threading
from pathlib import Path

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss
from kazoo.retry import KazooRetry

PORTS = [7000, 7010, 7020]
BYTES_PER_SECOND = 300_000
# Their writes occupy the link for longer than a third of the pipelining client's session timeout.
OTHER_CLIENTS = 25


def run(command: str) -> str:
    return subprocess.run(command.split(), check=True, stdout=subprocess.PIPE, text=True).stdout


def start_ensemble() -> None:
    assert not run("ip link show up"), "this test needs a network namespace of its own"
    run("ip link set lo up mtu 1500 gso_max_segs 1")
    Path("/proc/sys/net/ipv4/tcp_congestion_control").write_text("reno")
    members = ",".join(f"m{number}=127.0.0.1:{port}" for number, port in enumerate(PORTS, 1))
    for name in ("m1", "m2", "m3"):
        subprocess.Popen([sys.argv[1], "coordination", name, "--members", members, "--data", "data"])


def throttle() -> None:
    run("tc qdisc add dev lo root handle 1: htb")
    run(f"tc class add dev lo parent 1: classid 1:1 htb rate {BYTES_PER_SECOND}bps quantum 1500")
    run(f"tc qdisc add dev lo parent 1:1 bfifo limit {BYTES_PER_SECOND // 10}")
    for port in PORTS:
        for end in ("sport", "dport"):
            run(f"tc filter add dev lo parent 1: protocol ip u32 match ip {end} {port} 0xffff flowid 1:1")


def connect(timeout: int) -> KazooClient:
    client = KazooClient(f"127.0.0.1:{PORTS[0] + 1}", timeout=timeout)
    client.start(timeout=60)
    return client


start_ensemble()
others = [connect(timeout=40) for _ in range(OTHER_CLIENTS)]
writer = connect(timeout=10)
session = writer.client_id
writer.create("/config", b"old")
writer.create("/ready")
throttle()

# The first reply shows that the other writes have arrived, and are waiting.
has_reply = threading.Event()
load = [client.set_async("/", b"x" * 50_000) for client in others]
for write in load:
    write.rawlink(lambda _: has_reply.set())
has_reply.wait()

# This is how the ZooKeeper paper (§2.3) changes a configuration.
pipeline = [
    writer.delete_async("/ready"),
    writer.set_async("/config", b"new" * 150),
    writer.create_async("/ready"),
]
for write in pipeline + load:
    write.wait()

errors = [type(write.exception) for write in pipeline]
assert errors == [type(None), ConnectionLoss, ConnectionLoss], f"the pipeline's errors are {errors}"
again = KazooRetry(max_tries=-1, max_delay=1, deadline=60)
assert again(writer.get, "/config")[0] == b"old", "the write that was shed has taken effect"
assert not again(writer.exists, "/ready"), "a write has taken effect after the one that was shed"
assert writer.client_id == session, "the client has lost its session"
print("the pipeline ended at the write that was shed, and the session has survived")
