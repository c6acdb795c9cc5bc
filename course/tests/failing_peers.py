#!/usr/bin/python3
"""Checks on emulated laptops that a peer that sleeps, vanishes or leaves harms nobody else.

It needs `cargo build --bins --examples`, iproute2 and iptables. The tests wait for TCP's real timeouts.
"""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import time
import unittest
from collections.abc import Callable

from by_hand import TIMEOUT_S, Terminal
from laptop_network import ADDRESSES, enter_private_namespaces
from laptops import Case

# A ZeroMQ SUB that subscribes to everything at alpha's port 7000, and reads until it is killed.
SUBSCRIBER = r"""
import socket
peer = socket.create_connection(("alpha", 7000))
greeting = b"\xff" + bytes(8) + b"\x7f\x03\0" + b"NULL".ljust(52, b"\0")
peer.sendall(greeting + b"\x04\x19\x05READY\x0bSocket-Type\0\0\0\x03SUB" + b"\0\x01\x01")
print("subscribed")
while peer.recv(1 << 20):
    pass
"""
# A ZeroMQ PULL that completes its handshake with the pipeline's source. When `zmq pipeline worker` says that
# it is ready, its own READY command may still be in its relay.
WORKER = r"""
import socket
peer = socket.create_connection(("127.0.0.1", 5557))
greeting = b"\xff" + bytes(8) + b"\x7f\x03\0" + b"NULL".ljust(52, b"\0")
peer.sendall(greeting + b"\x04\x1a\x05READY\x0bSocket-Type\0\0\0\x04PULL")
received = b""
while chunk := peer.recv(1024):
    received += chunk
    if b"PUSH" in received:
        print("connected")
"""
# A database on port 8086 that appends the lines that it receives to the file `stored`.
DATABASE = """
from http.server import BaseHTTPRequestHandler, HTTPServer
class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    def do_POST(self):
        with open("stored", "ab") as file:
            file.write(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response_only(204)
        self.end_headers()
server = HTTPServer(("127.0.0.1", 8086), Handler)
print("listening")
server.serve_forever()
"""


class FailingPeers(Case):
    def python(self, laptop: str, source: str) -> Terminal:
        (self.network.machines[laptop].directory / "peer.py").write_text(source)
        return self.start(laptop, f"{sys.executable} peer.py")

    def start_quietly(self, laptop: str, line: str) -> Terminal:
        terminal = Terminal(line, subprocess.DEVNULL, self.network.machines[laptop].enter)
        self.addCleanup(terminal.close)
        return terminal

    def connections(self, laptop: str, peer: str) -> list[str]:
        """Returns the remote address of each established connection from `laptop` to `peer`."""
        table = self.network.machines[laptop].run(f"ss -Htn state established dst {ADDRESSES[peer]}")
        return [row.split()[-1] for row in table.splitlines()]

    def wait_until(self, condition: Callable[[], object], limit_s: float = TIMEOUT_S) -> None:
        deadline = time.monotonic() + limit_s
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"the condition is still false after {limit_s} s")
            time.sleep(0.2)

    def test_relays_survive_an_outage_and_notice_a_dead_host(self) -> None:
        self.start("alpha", "examples/news publish alpha:7000 sunny")
        subscriber = self.start("beta", "examples/news subscribe alpha:7000").expect("sunny")
        connections = self.connections("alpha", "beta")

        self.network.disconnect("beta")
        time.sleep(20)
        self.network.connect("beta")
        time.sleep(40)
        self.assertEqual(self.connections("alpha", "beta"), connections)

        # The publisher has unacknowledged data, and the subscriber is idle.
        self.network.disconnect("beta")
        self.wait_until(lambda: not self.connections("alpha", "beta") + self.connections("beta", "alpha"), 60)

        while subscriber.read():
            subscriber.shown = b""
        self.network.connect("beta")
        subscriber.expect("sunny")

    def test_long_outage_is_reported_once_and_explains_the_loss(self) -> None:
        flags = "--timeout 100s --file points.lp"
        # On a terminal, a progress bar would block the programs until the test reads it.
        pipe = ("bash", "-c", 'exec "$0" "$@" 2> >(cat)')
        publisher = self.start("alpha", f"metrics publish --host alpha -m 750 --every 100ms {flags}", pipe)
        subscriber = self.start("beta", f"metrics subscribe -p alpha {flags}", pipe).expect("joined")

        self.network.disconnect("beta")
        self.wait_until(lambda: not self.connections("alpha", "beta") + self.connections("beta", "alpha"), 60)
        self.network.connect("beta")

        subscriber.expect(f"of 750 messages; a connection to {ADDRESSES['alpha']} was lost")
        self.assertEqual(publisher.expect("gave up on the host").status(), 0)
        for program in (publisher, subscriber):
            self.assertEqual(program.shown.count(b"gave up on the host"), 1, program.shown)

    def test_live_peer_may_leave_its_buffers_full(self) -> None:
        flags = "--host alpha -p 7000 --subscribers 1 -i 100000 -l 10000 --interval 10ms --timeout 10m"
        self.start_quietly("alpha", f"flatbuf publish {flags}")
        self.wait_until(lambda: ":7000" in self.network.machines["alpha"].run("ss -Hltn"))
        self.python("beta", SUBSCRIBER).expect("subscribed").process.send_signal(signal.SIGSTOP)

        time.sleep(75)

        self.assertEqual(len(self.connections("alpha", "beta")), 1)

    def test_stopped_proxy_does_not_grow_its_publisher(self) -> None:
        proxy = self.start("alpha", "zmq proxy proxy --xsub alpha:7001 --xpub alpha:7000").expect(":7000")
        self.python("beta", SUBSCRIBER).expect("subscribed")
        publisher = self.start("gamma", f"zmq sensors publisher --connect alpha:7001 --station {'x' * 8000}")
        gamma = self.network.machines["gamma"]
        self.wait_until(lambda: re.search(r"bytes_acked:\d{6}", gamma.run("ss -Hti dport 7001")))

        proxy.process.send_signal(signal.SIGSTOP)
        time.sleep(20)

        [peak_kb] = re.findall(r"VmHWM:\s*(\d+)", gamma.run(f"cat /proc/{publisher.process.pid}/status"))
        self.assertLess(int(peak_kb), 50_000)

    def test_dead_subscriber_leaves_the_gateway_of_lab_12(self) -> None:
        gateway = self.start("alpha", "pubsub up --listen alpha").expect("ready")
        subscriber = SUBSCRIBER.replace("7000", "7201").replace(r"\0\x01\x01", r"\0\x05\x01news")
        self.python("beta", subscriber).expect("subscribed")
        publisher = self.start("alpha", "pubsub publish news --subscribers 1")

        self.network.disconnect("beta")
        os.write(publisher.screen, b"unacknowledged\n")

        gateway.expect("its host no longer answers")

    def test_leader_that_is_cut_off_stops_before_its_successor_leads(self) -> None:
        self.start("alpha", "coordination serve -a alpha").expect("2181")
        leader = self.start("beta", "examples/lead alpha:2181").expect("working")
        successor = self.start("gamma", "examples/lead alpha:2181")

        self.network.disconnect("beta")
        successor.expect("leading")

        leader.read()
        self.assertIn(b"no longer leading", leader.shown)

    def test_multicast_publisher_warns_after_its_address_has_changed(self) -> None:
        publisher = self.start("alpha", 'mcast publish "epgm://eth0;239.192.1.1:5555"').expect("publishing")

        self.network.machines["alpha"].run("ip address flush dev eth0")
        self.network.machines["alpha"].run("ip address add 192.168.1.99/24 dev eth0")
        os.write(publisher.screen, b"hello\n")

        publisher.expect("refused to send 1 packet")

    def test_replaced_publisher_is_forgotten(self) -> None:
        self.start("alpha", "kademlia bootstrap -c").expect("listening")
        subscriber = self.start("alpha", "kademlia subscribe weather")
        for name in ("first", "second", "third"):
            publisher = self.start("alpha", f"kademlia publish weather -n {name} --samples 1000")
            subscriber.expect(f"of {name}:")
            self.stop(publisher)

        # The two DHT nodes have a listening port each, and so does the relay that dials the last publisher.
        self.wait_until(lambda: len(self.network.machines["alpha"].run("ss -Hltn").splitlines()) == 3)

    def test_waiting_source_releases_a_worker_that_has_left(self) -> None:
        self.start("alpha", "zmq pipeline sink").expect("listening")
        source = self.start("alpha", "zmq pipeline source --workers 2").expect("listening")

        self.stop(self.python("alpha", WORKER).expect("connected"))

        source.expect("a worker disconnected")
        self.wait_until(lambda: not self.network.machines["alpha"].run("ss -Htn state close-wait"))

    def test_subscriber_ends_with_its_reader(self) -> None:
        self.start("alpha", "zmq joiner publisher -p 7000 --subscribers 2 --timeout 10m")
        pipe = ("sh", "-c", '"$0" "$@" | head -1')
        subscriber = self.start("alpha", "zmq joiner subscriber -u 127.0.0.1:7000 --timeout 10m", pipe)
        self.assertEqual(subscriber.expect("joined").status(), 0)

    def test_restarted_recorder_sends_no_point_twice(self) -> None:
        self.python("alpha", DATABASE).expect("listening")

        for _ in range(2):
            recorder = self.start("alpha", "examples/latencies http://127.0.0.1:8086 course metrics")
            self.assertEqual(recorder.expect("100 points written").status(), 0)

        stored = self.network.machines["alpha"].directory / "stored"
        self.assertEqual(len(stored.read_bytes().splitlines()), 200)


if __name__ == "__main__":
    enter_private_namespaces()
    unittest.main()
