#!/usr/bin/python3
"""Starts the labs' programs in terminals, as a student does, and checks what they show.

It needs `cargo build --bins`. The programs use their default ports, so `.ci/deep by-hand` gives them a
private network.
"""

from __future__ import annotations

import json
import os
import pty
import select
import shlex
import signal
import socket
import subprocess
import tempfile
import termios
import time
import unittest
from collections.abc import Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug"
TIMEOUT_S = 120


class Terminal:
    """A program in a pseudo-terminal. With `stdout`, only its stderr is there. `wrapper` starts it."""

    def __init__(self, line: str, stdout: int | None, wrapper: Sequence[str] = ()) -> None:
        program, *arguments = shlex.split(line)
        self.screen, self.device = pty.openpty()
        self.shown = b""
        self.process = subprocess.Popen(
            [*wrapper, PROGRAMS / program, *arguments],
            cwd=ROOT,
            stdin=self.device,
            stdout=self.device if stdout is None else stdout,
            stderr=self.device,
        )

    def expect(self, *texts: str) -> Terminal:
        """Waits until the terminal has shown each of `texts`."""
        deadline = time.monotonic() + TIMEOUT_S
        while not all(text.encode() in self.shown for text in texts):
            has_exited = self.process.poll() is not None
            if not self.read() and has_exited or time.monotonic() > deadline:
                raise AssertionError(f"expected {texts}, got:\n{self.shown.decode(errors='replace')}")
        return self

    def read(self) -> bool:
        """Reads further output, and returns whether there was any."""
        ready, _, _ = select.select([self.screen], [], [], 0.2)
        if ready:
            self.shown += os.read(self.screen, 65536)
        return bool(ready)

    def status(self) -> int:
        return self.process.wait(TIMEOUT_S)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.screen)
        os.close(self.device)


class Case(unittest.TestCase):
    def start(self, line: str, stdout: int | None = None) -> Terminal:
        terminal = Terminal(line, stdout)
        self.addCleanup(terminal.close)
        return terminal


class UnusedFlags(Case):
    def test_a_flag_without_effect_gets_a_warning(self) -> None:
        for line, flag, later_output in [
            ("sockets serve --service count --model async", "--model", "listening"),
            ("sockets serve --service count --backlog 1", "--backlog", "listening"),
            ("zmq hello server --bind localhost:0 --port 7000", "--port", "listening"),
            ("zmq pirate server --port 0 --returns-after 1s", "--returns-after", "listening"),
            ("metrics publish -p 0 --clock-port 0 --append", "--append", "publishing"),
            ("metrics publish -p 0 --clock-port 0 --capacity 5", "--capacity", "publishing"),
            ("flatbuf subscribe --name near", "--name", "still waiting"),
            ("kademlia bootstrap -c -i 127.0.0.2", "-i", "listening"),
            ("paxos acceptor -t 1 -i 2", "--iterations", "has reached"),
            ("paxos learner -t 1 --transport tcp --loss 5%", "--loss", "has reached"),
            ("mcast publish 'epgm://lo;239.192.1.1:5555' --length 5", "--length", "publishing"),
        ]:
            self.start(line).expect(f"warning: ignoring {flag}", later_output)


class ForeignMulticast(Case):
    ENDPOINT = "'epgm://lo;239.192.1.1:5555'"

    def test_subscriber_reports_other_topics(self) -> None:
        subscriber = self.start(f"mcast subscribe {self.ENDPOINT} Rain").expect("subscribed")

        self.start(f"mcast publish {self.ENDPOINT} --messages 1 --topic rain")

        subscriber.expect("others arrive, but do not match").process.terminate()
        self.assertEqual(subscriber.expect("1 message of other topics").status(), 0)

    def test_subscriber_fails_if_it_decodes_nothing(self) -> None:
        subscriber = self.start(f"mcast subscribe {self.ENDPOINT}").expect("subscribed")

        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1"))
            sender.sendto(b"not PGM", ("239.192.1.1", 5555))

        subscriber.expect("still waiting").process.terminate()
        self.assertEqual(subscriber.expect("could not be decoded").status(), 3)


class Nodes(Case):
    def test_paxos_waits_for_a_majority(self) -> None:
        first = self.start("paxos acceptor")
        proposer = self.start("paxos proposer -v blue").expect("ignoring --value")
        client = self.start("paxos client -v green")
        proposer.expect("p1 waits for a majority of promises for ballot 1.0, has a1", "cannot connect to a2")
        self.start("paxos acceptor").expect("pass -n 2")

        second = self.start("paxos acceptor -n 2")
        client.expect("p1→c1 Chosen value=green", '{"output":{"Answered":"green"}}', "c1 has finished")
        first.expect("p1→a1 Accept ballot=1.0 value=green")
        second.expect("a2 Accepted ballot=1.0 value=green → ")
        proposer.process.send_signal(signal.SIGINT)
        proposer.expect("p1 was stopped, after sending")

    def test_only_a_node_that_would_lose_state_names_the_flag(self) -> None:
        with tempfile.TemporaryDirectory() as data:
            cases = {"acceptor": 1, f"acceptor -n 2 --data {shlex.quote(data)}": 0, "learner": 0}
            nodes = {role: self.start(f"paxos {role} -t 1") for role in cases}
            for role, count in cases.items():
                self.assertEqual(nodes[role].expect("has reached").shown.count(b"--data"), count, role)

    def test_calls_are_decoded(self) -> None:
        peers = "--peers s=localhost:6001,c1=localhost:6002"
        server = self.start(f"sockets node s {peers}").expect("listens on 127.0.0.1:6001")
        self.start(f"sockets node c1 {peers}").expect("has finished")
        server.expect('Request id=1 Append("k0"', "Reply id=1 Length(5)")

    def test_a_refused_node_names_its_peer_list(self) -> None:
        peers = "--peers p1=localhost:6001,a1=localhost:6002,c1=localhost:6003"
        self.start(f"paxos node p1 {peers}").expect("listens")
        client = self.start(f"paxos node c2 {peers},c2=localhost:6004")
        client.expect("p1 (localhost:6001) closes each connection at once. It may have a different peer list")

    def test_a_stopped_terminal_stalls_no_node(self) -> None:
        nodes = [self.start(f"paxos {role} -q 1").expect("listens") for role in ("acceptor", "proposer")]
        for node in nodes:
            termios.tcflow(node.device, termios.TCOOFF)

        self.start("paxos client -q 1").expect("c1 has finished")
        nodes[0].process.terminate()
        self.assertEqual(nodes[0].status(), 0)
        termios.tcflow(nodes[1].device, termios.TCOON)
        nodes[1].expect("p1 Chosen value=red → c1")

    def test_a_pipe_gets_json_and_no_narration(self) -> None:
        client = self.start("paxos client -t 1s", subprocess.PIPE).expect("has not finished within")
        lines = client.process.communicate()[0].splitlines()

        self.assertEqual([list(json.loads(line)) for line in lines], [["output"], ["done"]])
        self.assertNotIn(b"Request", client.shown)
        self.assertEqual(client.status(), 3)

    def test_a_service_stays_quiet(self) -> None:
        with tempfile.TemporaryDirectory() as data:
            members = "-members 127.0.0.1:7000,127.0.0.1:7001"
            server = self.start(f"vsr server {members} -id 0 -data {data}").expect("listens")
            server.process.terminate()
            server.expect('{"done"').status()
            server.read()

        self.assertNotIn(b"was stopped", server.shown)


class Programs(Case):
    def test_a_lone_program_names_its_partner(self) -> None:
        self.start("kademlia bootstrap -c").expect("listening")
        advice = {
            "zmq weather subscriber": "a publisher or a proxy",
            "zmq sensors subscriber": "`zmq sensors publisher`",
            "zmq pipeline worker": "`zmq pipeline sink`",
            "zmq pipeline sink --port 0": "`zmq pipeline source`",
            "zmq joiner publisher -p 0": "`zmq joiner subscriber`",
            "metrics subscribe": "`metrics publish`",
            "metrics publish -p 0 --clock-port 0": "`metrics subscribe`",
            "flatbuf subscribe": "`flatbuf publish`",
            "kademlia publish weather": "`kademlia subscribe weather`",
            "kademlia subscribe sound": "`kademlia publish sound`",
            "kademlia get color -i 127.0.0.1:8468": "`-i 127.0.0.1 -p 8468`",
            "mcast subscribe epgm://lo;239.192.1.1:5555": "`mcast publish",
        }
        terminals = {line: self.start(line) for line in advice}
        for line, text in advice.items():
            with self.subTest(line):
                terminals[line].expect(text)

    def test_the_middleware_warns_of_unpublished_topics(self) -> None:
        self.start("zmq middleware discovery").expect("listens")
        self.start("zmq middleware publisher")
        self.start("zmq middleware subscriber").expect("nothing is published", "-T 9")

    def test_an_idle_publisher_has_lost_nothing(self) -> None:
        publisher = self.start("mcast publish epgm://localhost;239.192.1.1:5555").expect("Ctrl-D")
        publisher.process.send_signal(signal.SIGINT)
        self.assertEqual(publisher.expect("interrupted while waiting for input").status(), 130)

    def test_the_clock_is_on_the_publishers_host(self) -> None:
        self.start("metrics publish --host 127.0.0.2").expect("publishing")
        subscriber = self.start("metrics subscribe -p 127.0.0.2").expect("latency: p50")
        self.assertEqual(subscriber.status(), 0)

    def test_a_subscriber_ends_with_its_reader(self) -> None:
        self.start("flatbuf publish -q -i 1000000").expect("listening")
        self.start("kademlia bootstrap -c").expect("listening")
        self.start("kademlia publish sound --samples 1000")
        self.start("zmq sensors publisher -p 6000 --every 1ms")
        self.start("zmq middleware discovery").expect("listens")
        for line in (
            "flatbuf subscribe",
            "kademlia subscribe sound",
            "zmq sensors subscriber -a 127.0.0.1:6000 --readings 1000000",
            "zmq middleware subscriber -T 9 -l debug",
        ):
            reader, writer = os.pipe()
            subscriber = self.start(line, writer)
            os.close(writer)
            with open(reader) as lines:
                self.assertTrue(lines.readline(), line)
            self.assertEqual(subscriber.status(), 0, line)

    def test_the_next_contender_succeeds_a_silent_leader(self) -> None:
        self.start("coordination serve --in-memory").expect("2181")
        ada = self.start("coordination elect -n ada").expect("expires after 4s", "ada: is the leader")
        bob = self.start("coordination elect -n bob").expect("waits behind 1 contender")
        # A live leader outlasts its session timeout and the server's next tick.
        self.assertRaises(subprocess.TimeoutExpired, ada.process.wait, 7)
        bob.read()
        self.assertNotIn(b"leader", bob.shown)

        ada.process.send_signal(signal.SIGINT)
        bob.expect("bob: is the leader")
        bob.process.send_signal(signal.SIGSTOP)
        self.start("coordination elect -n eve").expect("eve: is the leader")
        bob.process.send_signal(signal.SIGCONT)
        self.assertEqual(bob.expect("its session has expired").status(), 1)


class LargeDefault(unittest.TestCase):
    def course(self, line: str) -> str:
        environment = {**os.environ, "COURSE_PROGRAM": str(PROGRAMS / "kademlia")}
        argv = [str(PROGRAMS / "course"), *line.split()]
        done = subprocess.run(argv, cwd=ROOT, env=environment, capture_output=True, timeout=TIMEOUT_S)
        return (done.stderr + done.stdout).decode()

    def test_run_replaces_it_unless_roles_are_swept(self) -> None:
        self.assertRegex(self.course("run 05 --on local --json"), '(?s)using .*real.toml.*"n12","client"')
        swept = self.course("run 05 --on local --sweep roles.alpha=8")
        self.assertRegex(swept, "(?s)add --experiment .*real.toml.*got 1101")

    def test_manifest_replaces_it_unless_it_is_named(self) -> None:
        default = self.course("manifest 05 --to kubernetes")
        self.assertRegex(default, "(?s)using .*real.toml.*asks for 13 pods")
        named = self.course("manifest 05 --to kubernetes --experiment 05-kademlia/experiments/default.toml")
        self.assertRegex(named, "(?s)asks for 1,?101 pods.*smaller")

    def test_topo_replaces_it_only_if_that_helps(self) -> None:
        cases = (("k=3", True, 13), ("nodes=8", False, 9), ("nodes=300", False, 0))
        for role, is_replaced, processes in cases:
            with tempfile.TemporaryDirectory() as out:
                printed = self.course(f"topo 05 --role {role} --out {out}")
                self.assertEqual("using --experiment" in printed, is_replaced, printed)
                self.assertEqual(Path(out, "commands").read_text().count("kademlia node"), processes)


if __name__ == "__main__":
    # A script's background job ignores SIGINT, and the programs would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    unittest.main()
