#!/usr/bin/python3
"""Runs the commands of docs/machines.md on emulated laptops, and makes the usual mistakes there.

It needs `cargo build --bins`, iproute2, iptables and faketime. `SHOW=1` prints every terminal.
With `OTHER_SOLUTION=DIR`, the laptop `gamma` runs the programs in DIR, such as builds of `variants/`.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import signal
import tempfile
import unittest
from pathlib import Path

from by_hand import ROOT, Terminal
from laptop_network import ADDRESSES, Network, enter_private_namespaces

PAGE = (ROOT / "docs/machines.md").read_text(encoding="utf-8")
SLOW_CLOCK = ("env", "FAKETIME_DONT_FAKE_MONOTONIC=1", "faketime", "-f", "-30s")


def documented(line: str) -> str:
    """Returns a command, after checking that the page shows it."""
    assert f"`{line}`" in PAGE, f"docs/machines.md lacks `{line}`"
    return line


class Case(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.network = Network(Path(directory.name))
        self.addCleanup(self.network.close)
        cluster = re.findall(r"(?m)^\w+=\w+:\d+\n", PAGE)
        for machine in self.network.machines.values():
            shutil.copy(ROOT / "01-zmq/config.ini", machine.directory)
            (machine.directory / "cluster").write_text("".join(cluster))

    def start(self, laptop: str, line: str, wrapper: tuple[str, ...] = ()) -> Terminal:
        if laptop == "gamma" and "OTHER_SOLUTION" in os.environ:
            line = f"{shlex.quote(os.path.abspath(os.environ['OTHER_SOLUTION']))}/{line}"
        terminal = Terminal(line, None, [*self.network.machines[laptop].enter, *wrapper])
        self.addCleanup(terminal.close)
        if os.environ.get("SHOW"):
            self.addCleanup(self.show, f"{laptop}$ {line}", terminal)
        return terminal

    def show(self, prompt: str, terminal: Terminal) -> None:
        terminal.process.kill()
        while terminal.read():
            pass
        print(prompt, terminal.shown.decode(errors="replace"), sep="\n")

    def stop(self, *terminals: Terminal) -> None:
        for terminal in terminals:
            terminal.process.send_signal(signal.SIGTERM)
            terminal.status()


class Addresses(Case):
    def test_every_server_follows_the_rule(self) -> None:
        servers = [
            "sockets serve --host HOST --port 7000",
            "sockets serve --host HOST --port 7000 --service count",
            "zmq hello server --bind HOST --port 7000",
            "zmq tiers server --host HOST -p 7000",
            "zmq middleware discovery -a HOST -p 7000",
            "messages link receive --host HOST --port 7000",
            "metrics publish --host HOST -p 7000",
            "metrics node pub1 --peers pub1=HOST:7000",
            "flatbuf publish --host HOST -p 7000 --subscribers 1",
            "kademlia bootstrap -c --listen HOST -p 7000",
            "coordination serve -a HOST -p 7000",
            "paxos proposer -a HOST -p 7000",
            "paxos node a1 --peers a1=HOST:7000,p1=beta:1,c1=beta:2",
            "paxos node a1 --peers p1=beta:1,c1=beta:2 --listen HOST:7000",
            "vsr server --id 0 --members HOST:7000",
            "raft serve m1 --members m1=HOST:7000",
            "channels serve n1 --nodes HOST:7000",
            "pubsub up --listen HOST --port 7000",
            "shards up --groups 1 --listen HOST --port 7000",
        ]
        rule = {"localhost": "127.0.0.1", "alpha": "0.0.0.0", ADDRESSES["alpha"]: ADDRESSES["alpha"]}
        for server in servers:
            for host, ip in rule.items():
                line = server.replace("HOST", host)
                with self.subTest(line):
                    terminal = self.start("alpha", line).expect(f"{ip}:7000")
                    sockets = self.network.machines["alpha"].run("ss -Hlntu")
                    self.stop(terminal)
                    self.assertEqual(re.findall(r"(\S+):7000\b", sockets), [ip])

    def test_the_table_works_also_for_clients_behind_nat(self) -> None:
        results = {
            "00": "20! = 2432902008176640000",
            "01": "received 50 samples and missed 0",
            "03": "latency: p50",
            "04": "50 samples, 0 missed",
            "05": "color is stored by 1 node\r",
            "06": "bar2",
        }
        for lab, result in results.items():
            [row] = re.findall(rf"(?m)^\| {lab} \|.*", PAGE)
            *servers, client = re.findall("`(.*?)`", row)
            for laptop in ("beta", "guest"):
                with self.subTest(lab=lab, laptop=laptop):
                    running = [self.start("alpha", server).expect("0.0.0.0:") for server in servers]
                    self.assertEqual(self.start(laptop, client).expect(result).status(), 0)
                    self.stop(*running)

    def test_udp_clients_reach_their_own_machine_by_name(self) -> None:
        self.start("alpha", "sockets serve --host alpha --port 7000 --service count").expect("listening")
        self.start("alpha", "sockets client alpha 7000 100 1 --service count").expect("1 datagram of 100")

        receiver = self.start("alpha", "messages link receive --host alpha --port 7001").expect("listening")
        sender = self.start("alpha", "messages link send alpha:7001")
        os.write(sender.screen, b"hello\n\x04")
        receiver.expect("hello")
        self.assertEqual(sender.status(), 0)

    def test_datagrams_reach_a_client_behind_nat(self) -> None:
        flags = f"--peers p1=alpha:6001,a1=beta:6001,c1=guest:6001 {documented('--transport datagram')}"
        self.start("alpha", f"paxos node p1 {flags}")
        self.start("beta", f"paxos node a1 {flags}")
        self.start("guest", f"paxos node c1 {flags}").expect("c1 has finished")

    def test_multicast_stops_at_nat(self) -> None:
        subscribe = documented('mcast subscribe "epgm://eth0;239.192.1.1:5555"')
        near = self.start("alpha", subscribe).expect("subscribed")
        far = self.start("guest", subscribe).expect("subscribed")
        self.start("beta", documented('mcast publish "epgm://eth0;239.192.1.1:5555" --messages 100'))
        near.expect("99...")
        far.expect("NAT")

    def test_channels_joins_by_name_but_not_through_nat(self) -> None:
        first = self.start("alpha", "channels serve n1 --nodes alpha:7301 --room 4 --receive jobs")
        first.expect("leader", "--data")
        join = "channels serve n2 --join alpha:7301 --listen"
        self.start("guest", f"{join} guest:7301").expect("cannot reach this node", "NAT")

        # The second start finds its own address under another spelling.
        self.stop(self.start("beta", f"{join} {ADDRESSES['beta']}:7301").expect("is running"))
        joiner = self.start("beta", f"{join} beta:7301").expect("is running")
        os.write(joiner.screen, b"send jobs sweep\n")
        first.expect("received jobs sweep")


class Mistakes(Case):
    def test_a_refused_client_names_the_servers_flag(self) -> None:
        flags = {
            "sockets client alpha 5555 20 1": "--host",
            "sockets client alpha 5555 20 1 --service count": "--host",
            "zmq hello client alpha": "--host, --bind",
            "zmq weather subscriber alpha": "--bind",
            "zmq proxy publisher alpha": "--xsub",
            "zmq pirate client -u alpha:5555": "--host",
            "zmq middleware subscriber -d alpha:5555": "-a",
            "messages link send alpha:5555": "--host",
            "metrics subscribe -p alpha": "--host",
            "flatbuf subscribe alpha": "--host",
            "kademlia get color -i alpha": "--listen",
            "coordination elect -a alpha": "-a",
            "paxos node c1 --peers p1=alpha:1,a1=alpha:2,c1=beta:6001": "entry in --peers",
            "vsr client --members alpha:7000": "entry in --members",
            "raft shell --members m1=alpha:7101 -c color": "entry in --members",
            "channels serve n2 --join alpha:7301 --listen beta:7301": "entry in --nodes",
            "pubsub subscribe news --gateway alpha:7201": "--listen",
            "shards placement --gateway alpha:6390": "--listen",
        }
        clients = {line: self.start("beta", line) for line in flags}
        for line, client in clients.items():
            with self.subTest(line):
                # Some clients first read their input, which Ctrl-D ends.
                os.write(client.screen, b"GET color\n\x04")
                client.expect(f"only on loopback: give its {flags[line]}")

    def test_a_node_behind_nat_says_so(self) -> None:
        peers = "--peers p1=alpha:6001,a1=beta:6001,c1=guest:6001"
        self.start("alpha", f"paxos node p1 {peers}").expect("listens")
        self.start("beta", f"paxos node a1 {peers}")
        client = self.start("guest", f"paxos node c1 {peers}")
        client.expect("a reply from p1 (alpha:6001)", "NAT or a firewall may keep it from reaching c1")

    def test_an_acceptor_behind_nat_says_so(self) -> None:
        peers = "--peers p1=alpha:6001,c1=alpha:6002,a1=guest:6001,a2=beta:6001"
        proposer = self.start("alpha", f"paxos node p1 {peers}")
        self.start("alpha", f"paxos node c1 {peers}")
        acceptor = self.start("guest", f"paxos node a1 {peers} --data a1")
        acceptor.expect(documented("still waiting for a first message"), "NAT")

        proposer.expect("cannot connect to a1", "cannot connect to a2", "a reply from")
        self.assertEqual(proposer.shown.count(b"entry in --peers"), 1)

    def test_a_slow_name_delays_no_other_peer(self) -> None:
        self.network.stall_dns("alpha")
        peers = "--peers p1=alpha:6001,c1=alpha:6002,a1=closed:6001,a2=beta:6001,a3=gamma:6001"
        for node, laptop in (("p1", "alpha"), ("a2", "beta"), ("a3", "gamma")):
            self.start(laptop, f"paxos node {node} {peers}")
        self.start("alpha", f"paxos node c1 {peers}").expect("c1 has finished")

    def test_a_node_explains_a_wrong_list(self) -> None:
        client = self.start("beta", "paxos node c1 --peers p1=alhpa:6001,a1=alpha:6002,c1=localhost:6001")
        client.expect("warning: 127.0.0.1:6001", "p1 (alhpa:6001), whose name does not resolve")

    def test_the_middleware_warns_of_loopback(self) -> None:
        discovery = self.start("alpha", "zmq middleware discovery -a alpha").expect("listens")
        self.start("beta", "zmq middleware publisher -d alpha:5555").expect("warning: 127.0.0.1:5577", "-a")
        discovery.expect("warning: pub registers 127.0.0.1:5577")

    def test_both_sides_name_a_loopback_entry_in_the_dht(self) -> None:
        self.start("alpha", "kademlia bootstrap -c --listen alpha").expect("listening")
        self.start("beta", "kademlia bootstrap -i alpha").expect("joined")
        self.start("alpha", "kademlia publish weather").expect("warning: 127.0.0.1:", "give -a")
        self.start("beta", "kademlia subscribe weather").expect("lists at 127.0.0.1:", "needs -a")

    def test_a_node_that_joined_through_loopback_is_reachable(self) -> None:
        self.start("alpha", "kademlia bootstrap -c --listen alpha").expect("listening")
        self.start("alpha", "kademlia bootstrap -o 8469 --listen alpha").expect("joined")
        self.start("beta", "kademlia crawl -i alpha").expect(f"{ADDRESSES['alpha']}:8469")
        self.start("beta", "kademlia set color red -i alpha").expect("stored by 2 nodes")

    def test_a_slow_clock_gets_a_remark(self) -> None:
        self.start("alpha", "zmq middleware discovery -a alpha").expect("listens")
        self.start("alpha", "zmq middleware publisher -a alpha -f 10 -i 3")
        subscriber = self.start("beta", "zmq middleware subscriber -T 9 -d alpha:5555", SLOW_CLOCK)
        self.assertEqual(subscriber.expect("exits").shown.count(b"the publisher's clock is ahead"), 1)

        peers = "--peers d=alpha:6001,pub1=alpha:6002,sub1=beta:6001"
        for node in ("d", "pub1"):
            self.start("alpha", f"zmq node {node} {peers}")
        self.start("beta", f"zmq node sub1 {peers}", SLOW_CLOCK).expect("clock is ahead", "has finished")


class Exercises(Case):
    def test_dht(self) -> None:
        first = self.start("alpha", documented("kademlia bootstrap -c --listen alpha")).expect("listening")
        for laptop in ("beta", "gamma"):
            self.start(laptop, documented("kademlia bootstrap -i alpha")).expect("joined")
            first.expect(f"joins from {ADDRESSES[laptop]}:8468")
        self.start("beta", documented("kademlia set ada red -i alpha")).expect("ada is stored by 3 nodes")

        self.network.disconnect("alpha", "beta")
        self.start("gamma", documented("kademlia get ada")).expect("red\r")
        self.start("guest", "kademlia get ada -i gamma").expect("red\r")
        self.start("gamma", documented("kademlia get missing -d")).expect("2 failed", "None")

        self.network.connect("alpha", "beta")
        for publisher, subscriber in (("gamma", "beta"), ("alpha", "guest")):
            self.start(publisher, documented("kademlia publish weather -i alpha")).expect("bound to")
            samples = self.start(subscriber, documented("kademlia subscribe weather -i alpha"))
            samples.expect("10 samples received, 0 missed")

    def test_election(self) -> None:
        self.start("alpha", documented("coordination serve -a alpha")).expect("2181")
        ada = self.start("beta", documented("coordination elect -a alpha -n ada")).expect("is the leader")
        bob = self.start("gamma", "coordination elect -a alpha -n bob").expect("waits behind 1")

        ada.process.send_signal(signal.SIGSTOP)
        self.network.disconnect("beta")
        bob.expect("is the leader")
        eve = self.start("guest", "coordination elect -a alpha -n eve").expect("waits behind 1")
        self.network.connect("beta")
        ada.process.send_signal(signal.SIGCONT)
        ada.expect("is out of the election")

        self.network.disconnect("gamma")
        eve.expect("is the leader")

    def start_paxos(self) -> dict[str, Terminal]:
        laptops = {"p1": "alpha", "a1": "beta", "a2": "gamma", "a3": "delta"}
        command = documented("paxos node a1 --peers cluster --data a1")
        nodes = {}
        for node, laptop in laptops.items():
            nodes[node] = self.start(laptop, command.replace("a1", node)).expect("listens")
        return nodes

    def test_paxos(self) -> None:
        request = documented("""paxos node c1 --peers cluster --roles '{"values":["green"]}'""")
        nodes = self.start_paxos()
        self.network.disconnect("gamma", "delta")
        client = self.start("alpha", request).expect("still waiting for a reply")
        nodes["p1"].expect("waits for a majority of promises for ballot 1.0, has a1")

        self.network.connect("gamma")
        client.expect('"Answered":"green"').status()
        nodes["a2"].expect("a2 Accepted")
        self.stop(*nodes.values())
        _, after_vote = nodes["a2"].expect("was stopped").shown.split(b"a2 Accepted", 1)
        self.assertNotIn(b"accepted=-", after_vote)

        self.network.connect("delta")
        self.start_paxos()
        self.start("alpha", request.replace("green", "yellow")).expect('"Answered":"green"')


if __name__ == "__main__":
    enter_private_namespaces()
    unittest.main()
