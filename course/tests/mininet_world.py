#!/usr/bin/python3
"""Tests imported topologies, queues, cross traffic, multicast and the prompt on Mininet.

It needs root, Mininet's packages and `cargo build --bins`. The checks hold on a busy machine, because they
count bytes and packets, or give only lower bounds for times.
"""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug"
PRIVATE = ["unshare", "-nmpf", "--kill-child", "--mount-proc"]
TWO_HOSTS = (
    's1 = self.addSwitch("s1"); h1 = self.addHost("h1"); h2 = self.addHost("h2"); self.addLink(h1, s1)'
)


class Case(unittest.TestCase):
    """A test with a temporary directory."""

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)

    def write(self, name: str, text: str) -> Path:
        (self.directory / name).write_text(text)
        return self.directory / name

    def topology(self, body: str, head: str = "") -> Path:
        """Writes a file with a class whose `build` method is the line `body`."""
        imports = (
            "from mininet.net import Mininet\nfrom mininet.node import Node\nfrom mininet.topo import Topo"
        )
        return self.write("mine.py", f"{imports}\n{head}\nclass Mine(Topo):\n def build(self, n=1): {body}\n")

    def execute(self, *argv: object, status: int = 0, stdin: str = "") -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "TMPDIR": str(self.directory), "PYTHONDONTWRITEBYTECODE": "1"}
        result = subprocess.run(
            list(map(str, argv)),
            cwd=ROOT,
            env=environment,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=120,
        )
        self.assertEqual(result.returncode, status, f"{argv}\n{result.stdout}{result.stderr}")
        return result

    def run_lab(
        self, program: str, world: str, experiment: str, *flags: str, status: int = 0
    ) -> subprocess.CompletedProcess[str]:
        file = self.write("experiment.toml", experiment)
        argv = [PROGRAMS / program, "run", "--on", world, "--json", "--experiment", file, *flags]
        return self.execute(*argv, status=status)

    def report(self, program: str, world: str, experiment: str, *flags: str, status: int = 0) -> Any:
        return json.loads(self.run_lab(program, world, experiment, *flags, status=status).stdout)


class Import(Case):
    def convert(self, file: Path, *arguments: str, status: int = 0) -> subprocess.CompletedProcess[str]:
        return self.execute("mininet/convert.py", file, *(arguments or [""]), status=status)

    def test_options_are_converted_and_changes_are_reported(self) -> None:
        self.write("topo.py", "DELAY = 1500")
        body = (
            'core = self.addSwitch("core"); self.addLink(self.addHost("s1", ip="10.1.1.1"), core, bw=n, '
            "delay=DELAY, jitter=sys.argv[1], loss=0.5, max_queue_size=7); print('built')"
        )
        result = self.convert(self.topology(body, "import sys\nfrom topo import DELAY"), "Mine,2.5", "1ms")
        link = {"link": "h1-s2", "delay": "1500us", "jitter": "1ms", "loss": "0.5%", "rate": "2.5mbit"}
        table = {"kind": "custom", "routing": "hops", "links": [link], "queues": {"h1-s2": 7}}
        self.assertEqual(json.loads(result.stdout), {"topology": table, "renamed_hosts": {"s1": "h1"}})
        self.assertIn("renaming core to s2, s1 to h1", result.stderr)
        self.assertIn("ignoring the addresses of s1", result.stderr)

    def test_the_labs_topologies_need_no_commands_or_files(self) -> None:
        for lab in ("05-kademlia", "07-paxos"):
            self.convert(ROOT / lab / "mininet/topo.py")

        self.assertEqual(list(self.directory.iterdir()), [])

    def test_the_flags_do_not_replace_a_stated_zero(self) -> None:
        file = self.topology(
            f'{TWO_HOSTS}; self.addLink(h2, s1, delay="0ms", loss=0, bw=1, max_queue_size=8.3)'
        )
        flags = ["--delay", "20ms", "--loss", "1%", "--out", self.directory]
        result = self.execute(PROGRAMS / "course", "topo", "--import", file, *flags)
        links = json.loads((self.directory / "network.json").read_text())["links"]
        self.assertEqual([(link["delay_us"], link["loss_ppm"]) for link in links], [(20_000, 10_000), (0, 0)])
        self.assertIn("rounding the max_queue_size 8.3 down to 8", result.stderr)

    def test_a_node_runs_on_the_host_that_has_its_name_even_if_that_is_renamed(self) -> None:
        hosts = '[self.addLink(self.addHost(name), core) for name in ("a", "s2", "publisher", "s1")]'
        file = self.topology(f'core = self.addSwitch("s9"); {hosts}')
        result = self.execute(PROGRAMS / "course", "topo", "04", "--import", file, "--out", self.directory)
        self.assertIn("renaming s1 to h1, s2 to h2", result.stderr)
        experiment = (self.directory / "experiment.toml").read_text()
        for pin in ('publisher = ["publisher"]', 'h1 = ["s1"]', 'h2 = ["s2"]'):
            self.assertIn(pin, experiment)

    def test_what_cannot_be_converted_is_refused_by_name(self) -> None:
        switches = (
            's2 = self.addSwitch("s2"); self.addLink(h2, s2); self.addLink(s1, s2); self.addLink(s2, s1)'
        )
        refused = [
            ("pass", "", "h2 has no link"),
            ("self.addLink(h2, s1); self.addLink(h2, s1)", "", "the host h2 has 2 links"),
            ('self.addLink(h2, self.addHost("h3"))', "", "the link h2-h3 connects two hosts"),
            (switches, "", "have parallel links"),
            ("self.addLink(h2, s1, enable_red=True)", "", "not supported: enable_red"),
            ("self.addLink(h2, s1, params1={'bw': 1})", "", "not supported: params1['bw']"),
            ("self.addLink(h2, s1, bw='2mbit')", "", "bw of the link h2-s1 must be a number of Mbit/s"),
            ("self.addLink(h2, s1, delay='soon')", "", "got `soon`"),
            ("self.addLink(h2, s1, delay=0.005)", "", "at least 1us"),
            ("self.addLink(h2, s1, bw=0)", "", "bw of the link h2-s1 must be at least"),
            ("self.addLink(h2, s1, bw=1, max_queue_size=0)", "", "must be at least 1, got 0"),
            ("self.addLink(h2, s1, bw=1, max_queue_size=0.83)", "", "must be at least 1, got 0.83"),
            ("range(4 / 2)", "", "write `k//2`"),
            ("{}.iteritems()", "", "convert it to Python 3"),
            (
                'self.addLink(h2, s1); self.addHost("r", cls=Router)',
                "class Router(Node): pass",
                "class Router",
            ),
            ('self.addLink(h2, s1); self.addHost("h3", privateDirs=[])', "", "not supported: privateDirs"),
            (
                'self.addLink(h2, s1); self.addHost("c0", cls=Controller)',
                "from mininet.node import Controller",
                "class Controller",
            ),
            ("pass", "class Other(Topo): pass", "--topo must name one of the topologies Other, Mine"),
            ("pass", "print 'hello'", "convert it to Python 3"),
            ("pass", "Mininet().start()", "the topology has no host"),
            ("1 / 0", "", "line 6: ZeroDivisionError"),
        ]
        for body, head, expected in refused:
            with self.subTest(expected):
                self.assertIn(
                    expected, self.convert(self.topology(f"{TWO_HOSTS}; {body}", head), status=2).stderr
                )


class ScriptImport(Case):
    """Tests scripts that build their network themselves. The links of `NETWORK` are `LINKS`."""

    IMPORTS = """
import atexit, os, signal, subprocess, sys, time
from mininet.clean import cleanup
from mininet.cli import CLI
from mininet.link import Intf, Link, TCLink
from mininet.net import Mininet
from mininet.node import CPULimitedHost, Node, RemoteController, UserSwitch
from mininet.topo import LinearTopo
"""
    NETWORK = """
net = Mininet(link=TCLink)
c0 = net.addController("c0", controller=RemoteController)
s1, h1, h2 = net.addSwitch("s1"), net.addHost("h1"), net.addHost("h2")
net.addLink(h1, s1)
net.addLink("h2", "s1", delay="15ms", bw=2)
"""
    LINKS = [{"link": "h1-s1"}, {"link": "h2-s1", "delay": "15ms", "rate": "2mbit"}]

    def convert(self, body: str, *arguments: str, status: int = 0) -> subprocess.CompletedProcess[str]:
        """Imports a script, and checks that it has not created the file that `MARK` names."""
        mark = self.directory / "mark"
        file = self.write("net.py", f"{self.IMPORTS}MARK = {str(mark)!r}\n{body}\n")
        result = self.execute("mininet/convert.py", file, *(arguments or [""]), status=status)
        self.assertFalse(mark.exists(), body)
        return result

    def links(self, body: str, *arguments: str) -> Any:
        return json.loads(self.convert(body, *arguments).stdout)["topology"]["links"]

    def test_the_script_ends_where_it_starts_the_network(self) -> None:
        rest = "open(MARK, 'w'); net.pingAll(); h1.cmd('touch', MARK); input(); net.stop()"
        for start in ("net.start()", "CLI(net)", "net.build(); c0.start(); net.get('s1').start([c0])"):
            plain = f"{self.NETWORK}{start}; {rest}"
            guarded = f"if __name__ == '__main__':{textwrap.indent(plain, ' ')}"
            for body in (plain, guarded):
                with self.subTest(body):
                    self.assertEqual(self.links(body), self.LINKS)

    def test_no_handler_of_the_script_runs(self) -> None:
        handlers = "atexit.register(open, MARK, 'w')\ntry: net.start()\nfinally: open(MARK, 'w')"
        self.assertEqual(self.links(self.NETWORK + handlers), self.LINKS)

    def test_a_network_that_never_starts_is_imported(self) -> None:
        self.assertEqual(self.links(self.NETWORK), self.LINKS)

    def test_a_module_of_the_script_may_build_the_network(self) -> None:
        self.write("campus.py", self.IMPORTS + self.NETWORK)
        body = "from campus import net\nif __name__ == '__main__': net.start()"
        self.assertEqual(self.links(body), self.LINKS)

    def test_links_are_found_however_they_are_made(self) -> None:
        body = """
net = Mininet(topo=LinearTopo(k=1), link=TCLink)
TCLink(net.addHost("h2"), net["s1"], loss=int(sys.argv[1]))
Link(net.addHost("h3"), net["s1"])
net.start()
"""
        expected = [{"link": "h1-s1"}, {"link": "h2-s1", "loss": "3%"}, {"link": "h3-s1"}]
        self.assertEqual(self.links(body, "", "3"), expected)

    def test_what_an_experiment_replaces_is_ignored(self) -> None:
        settings = """
time.sleep(600)
h3 = net.addHost("h3", cls=CPULimitedHost, defaultRoute=None)
h3.setCPUFrac(f=0.5, sched="cfs")
net.addLink(h3, net.addSwitch("s2", cls=UserSwitch))
h1.setMAC("02:00:00:00:00:01")
net.build()
print("h1 is at " + h1.IP())
net.start()
"""
        notes = self.convert(f"cleanup(){self.NETWORK}{settings}").stderr

        for note in ("h1 is at 10.0.0.1", "CPU limits of h3", "controller c0", "line 24: the script starts"):
            self.assertIn(note, notes)

    def test_what_could_change_the_network_is_refused(self) -> None:
        refused = {
            "h1.cmd('touch', MARK)": "line 16: an import runs no commands, and cannot tell how `touch /",
            "h1.popen(['touch', MARK])": "how `touch /",
            "os.system('touch ' + MARK)": "how `touch /",
            "try: subprocess.call(['touch', MARK])\nexcept BaseException: pass": "how `touch /",
            "net.configLinkStatus('h1', 's1', 'down')": "how `ifconfig h1-eth0 down`",
            "h1.intf().config(bw=1)": "next: pass the settings to `addLink`",
            "Intf('uplink', node=s1)": "the interface uplink belongs to no link",
            "Link(net.addHost('h3'), s1, bw=1)": "Mininet ignores `bw` of the link h3-s1",
            "net.addLink(net.addHost('h3'), s1, params2={'bw': 1})": "not supported: params2['bw']",
            "class Router(Node): pass\nnet.addLink(net.addHost('r', cls=Router), s1)": "the class Router",
            "net.addNAT().configDefault()": "the class NAT",
            "net.addHost('h1')": "two nodes named h1",
            "input()": "line 16: the file reads input",
            "signal.alarm(1)\nwhile True: time.sleep(1)": "line 17: the file has not built its network",
        }
        for line, expected in refused.items():
            with self.subTest(line):
                self.assertIn(expected, self.convert(f"{self.NETWORK}{line}\nnet.start()", status=2).stderr)

    def test_a_script_has_no_topologies_to_choose_from(self) -> None:
        self.assertIn("next: omit it", self.convert(self.NETWORK, "linear,3", status=2).stderr)

    def test_a_file_without_a_network_gets_a_remedy(self) -> None:
        self.assertIn("next: call the function", self.convert("def build(): Mininet()", status=2).stderr)


class Traffic(Case):
    def test_the_documented_study_fills_the_queue_of_an_imported_dumbbell(self) -> None:
        page = (ROOT / "docs/experiments/bufferbloat.md").read_text()
        tool = ["env", f"COURSE_PROGRAM={PROGRAMS / 'metrics'}", PROGRAMS / "course"]
        roles = ["--role", "messages=100", "--role", "every=20ms"]
        self.execute(
            *tool, "topo", "03", "--import", "03-metrics/mininet/dumbbell.py", *roles, "-o", self.directory
        )
        imported = (self.directory / "experiment.toml").read_text()
        appended = re.findall(r"(?s)```toml\n(.*?)```", page)[0]
        file = self.write("experiment.toml", imported.replace('h2 = ["sub1"]', 'h3 = ["sub1"]') + appended)

        plot = self.directory / "plot.svg"
        flags = ["--sweep", "topology.queues.s1-s2=30", "--plot", plot, "--json"]
        study = self.execute(*tool, "run", "03", "--on", "mininet", "--experiment", file, *flags)
        measures = json.loads(study.stdout)["points"][0]["measures"]
        self.assertEqual(measures["sub1 predicted peak"]["median"], 46_336)
        self.assertGreater(measures["Received latency p99"]["median"], 30_000)
        self.assertGreater(measures["s1>s2 drops"]["median"], 0)
        self.assertGreater(measures["s1>s2 bytes"]["median"], 10 * measures["s2>s1 bytes"]["median"])
        self.assertIn("sub1 predicted peak", plot.read_text())

    def test_flows_and_commands_run_on_a_host_with_several_nodes(self) -> None:
        experiment = '[topology]\nhosts = 2\ntraffic = [{ from = "h1", to = "h2", udp = "8mbit" }]'
        ping = self.directory / "ping"
        result = self.run_lab(
            "paxos", "mininet", experiment, "--exec", f"h1 ping h2 >{ping}", "--exec", "h2 false"
        )
        counters = json.loads(result.stdout)["link_counters"]
        self.assertGreater(counters["h1>s1"]["bytes"], counters["h2>s1"]["bytes"] + 20_000)
        self.assertRegex(ping.read_text(), r"(?s)bytes from 10\.0\.0\.2.*packets transmitted")
        self.assertIn("warning: `false` on h2 exited with status 1", result.stderr)
        self.assertIn("`false` on h2 exited with status 1 during the run", json.loads(result.stdout)["notes"])
        self.assertIn("a command on h1 sees no packets or ports of the nodes", result.stderr)

    def test_a_capture_has_every_packet(self) -> None:
        capture = self.directory / "h2.pcap"
        send = "for n in {1..300}; do echo $n >/dev/udp/${AT_s/://}; done"
        nodes = f"{{ name = 'c', client = true, run = '{send}' }}, {{ name = 's', run = 'sleep 600' }}"
        run = [PROGRAMS / "course", "run", self.write("s.toml", f"nodes = [{nodes}]"), "--on", "mininet"]
        self.execute(*run, "--exec", f"h2 tcpdump -Z root -w {capture}")
        self.assertEqual(self.execute("tcpdump", "-qnr", capture, "udp").stdout.count("\n"), 300)

    def test_a_flow_that_cannot_run_fails_the_run(self) -> None:
        flow = '[topology]\ntraffic = [{{ from = "h1", to = "h2", tcp = "{}" }}]'
        unknown = self.run_lab("paxos", "mininet", flow.format("renno"), status=2)
        self.assertIn("cannot use the congestion control `renno`", unknown.stderr)

        self.write("iperf", '#!/bin/sh\n[ $1 = -c ] && echo broken >&2 || exec /usr/bin/iperf "$@"').chmod(
            0o755
        )
        file = self.write("experiment.toml", flow.format("reno"))
        program = ["env", f"PATH={self.directory}:{os.environ['PATH']}", PROGRAMS / "paxos"]
        exited = self.execute(*program, "run", "--on", "mininet", "--experiment", file, status=2)
        self.assertIn("iperf for the flow from h1 to h2 has exited with status 0: broken", exited.stderr)


class UnusedLinks(Case):
    def test_an_imported_link_has_the_same_delay_in_both_worlds(self) -> None:
        switches = 's1, s2, s3 = map(self.addSwitch, ["s1", "s2", "s3"])'
        triangle = '[self.addLink(*ends, delay="2ms") for ends in ((s1, s2), (s2, s3), (s1, s3))]'
        near = '[self.addLink(self.addHost(name), s1) for name in ("p1", "p2", "a1", "a2", "a3", "c1", "c2")]'
        far = 'self.addLink(self.addHost("l1"), s2); self.addLink(self.addHost("spare"), s3)'
        file = self.topology(f"{switches}; {triangle}; {near}; {far}")
        self.execute(PROGRAMS / "course", "topo", "07", "--import", file, "--out", self.directory)
        self.assertEqual((self.directory / "network.svg").read_text().count(">2ms</text>"), 3)

        experiment = self.directory / "experiment.toml"
        study = [PROGRAMS / "course", "run", "07", "--json", "--experiment", experiment]
        sweeps = ["--sweep", "world=sim,mininet", "--sweep", "topology.links.s1-s2.delay=50ms,200ms"]
        report = json.loads(self.execute(*study, *sweeps).stdout)

        self.assertNotRegex(json.dumps(report["notes"]), "skipping|ignoring")
        for point in report["points"]:
            delay_us = 1000 * int(point["parameters"]["topology.links.s1-s2.delay"][:-2])
            self.assertGreaterEqual(point["measures"]["last Learned"]["median"], delay_us)
            self.assertEqual(point["measures"]["s1>s3 bytes"]["median"], 0)

    def test_a_detour_and_the_host_of_a_command_are_built(self) -> None:
        sites = range(1, 21)
        links = [f'{{ link = "h{site}-s{site}" }}' for site in sites]
        links += [f'{{ link = "s{a}-s{b}", delay = "{b}ms" }}' for a in sites for b in sites if a < b]
        cuts = '{ link = "s1-s2", at = "0s" }, { link = "s18-s19", at = "0s" }'
        experiment = (
            'placement.hosts = { h1 = ["p*", "c*"], h2 = ["a*", "l1"] }\n'
            f'[topology]\nkind = "custom"\nrouting = "hops"\nlinks = [{", ".join(links)}]\ncuts = [{cuts}]'
        )

        result = self.run_lab("paxos", "mininet", experiment, "--exec", "h9 ping -c 1 h1")

        self.assertIn("(hosts: 3, switches: 4, links: 8)", result.stderr)
        self.assertIn("bytes from 10.0.0.1", result.stderr)
        counters = json.loads(result.stdout)["link_counters"]
        self.assertEqual((len(counters), counters["s18>s19"]["bytes"]), (2 * len(links), 0))
        self.assertGreater(counters["s1>s3"]["bytes"], 0)

    def test_a_router_without_nodes_is_omitted(self) -> None:
        experiment = (
            "topology.networks = { routers = 3, lans = 2 }\n"
            'placement.hosts = { r1l1s1h1 = ["p*", "c*"], r3l2s1h2 = ["a*", "l1"] }'
        )
        result = self.run_lab("paxos", "mininet", experiment)
        self.assertIn("(hosts: 2, switches: 3, links: 6)", result.stderr)


class Notes(Case):
    def test_a_rounded_delay_is_in_the_report(self) -> None:
        probe = ["unshare", "-n", "tc", "qdisc", "add", "dev", "lo", "root", "netem", "delay", "0ms"]
        has_netem = subprocess.run(probe, capture_output=True).returncode == 0
        rounding = "rounding link delays to whole milliseconds, because this kernel has no netem"
        notes = self.report("paxos", "mininet", '[topology]\ndelay = "1500us"')["notes"]
        self.assertEqual(rounding in notes, not has_netem)


class PacketFaults(Case):
    def test_loss_hits_any_program_once_however_long_the_path(self) -> None:
        experiment = """
            limit = "60s"
            roles = { proposers = 1, values = ["red"] }
            topology = { kind = "linear", hosts = 6 }
            faults = [
                { fault = "loss", from = ["p1"], to = ["a3"], chance = "30%", at = "0s" },
                { fault = "pause", node = "a3", at = "3s" },
            ]
        """
        ping = self.directory / "ping"
        wait = "until nsenter -n -t 1 nft list ruleset | grep -q numgen; do sleep 0.05; done"
        self.run_lab("paxos", "mininet", experiment, "--exec", f"h1 {wait}; ping -i 0.002 h4 >{ping}")

        sent, received = map(int, re.findall(r"(\d+) packets transmitted, (\d+)", ping.read_text())[0])
        # Allow 5 standard deviations. A loss at each of the 4 switches would leave 24%.
        self.assertAlmostEqual(received, 0.7 * sent, delta=5 * (0.21 * sent) ** 0.5)

    def test_loss_meets_no_merged_packets(self) -> None:
        capture = self.directory / "pcap"
        loss = 'faults = [{ fault = "loss", chance = "1%", at = "0s" }]'
        experiment = f'limit = "1m"\nroles = {{ messages = 5, size = 60000 }}\n{loss}'
        self.run_lab("metrics", "mininet", experiment, "--exec", f"h2 tcpdump -Z root -w {capture}")

        sizes = re.findall(r"tcp (\d+)", self.execute("tcpdump", "-qnr", capture).stdout)
        self.assertEqual(max(map(int, sizes)), 1448)

    def test_labs_with_their_own_sockets_are_hit(self) -> None:
        for kind in ('fault = "one_way"', 'fault = "loss"\nchance = "100%"'):
            fault = f'[[faults]]\n{kind}\nfrom = ["pub1"]\nto = ["sub1"]\nat = "0s"'
            report = self.report("metrics", "mininet", f'limit = "1s"\nroles.messages = 5\n{fault}', status=3)
            self.assertEqual(list(report["faults"].values()), [1])


class Multicast(Case):
    EXPERIMENT = """
        [roles]
        receivers = 3
        messages = 30
        length = 1000
        [topology]
        kind = "linear"
        hosts = 5
        multicast = true
    """

    def test_both_worlds_send_each_packet_once_and_only_toward_nodes(self) -> None:
        for world in ("sim", "mininet"):
            with self.subTest(world):
                report = self.report("mcast", world, self.EXPERIMENT)
                self.assertEqual(report["messages"]["ODATA"]["count"], 90)
                for link in ("h1>s1", "s1>s2", "s3>s4", "s4>h4"):
                    self.assertIn(report["link_counters"][link]["bytes"], range(30_000, 45_000), link)
                self.assertLess(report["link_counters"]["s4>s5"]["bytes"], 1_000)

    PROGRAM = """
import os, select, socket
GROUP = "239.1.1.1"
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("", 5000))
udp.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(GROUP) + bytes(4))
udp.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, 0)
while not select.select([udp], [], [], 0.1)[0]:
    udp.sendto(os.environ["IP"].encode(), (GROUP, 5000))
claimed, (sender, _) = udp.recvfrom(100)
udp.sendto(os.environ["IP"].encode(), (GROUP, 5000))
assert claimed.decode() == sender, (claimed, sender)
"""

    def test_the_programs_of_a_system_reach_each_other_through_a_group(self) -> None:
        self.write("member.py", self.PROGRAM)
        nodes = '[[nodes]]\nname = "m"\ncount = 2\nclient = true\nrun = "python3 member.py"'
        system = self.write("group.toml", nodes)
        for key in ("", "multicast = true"):
            with self.subTest(key):
                file = self.write("experiment.toml", f'[topology]\nkind = "linear"\n{key}')
                self.execute(PROGRAMS / "course", "run", system, "--on", "mininet", "--experiment", file)

    def test_a_partition_stops_multicast(self) -> None:
        fault = '[[faults]]\nfault = "isolate"\nnode = "r2"\nat = "0ms"'
        report = self.report("mcast", "mininet", f'limit = "2s"\n{self.EXPERIMENT}\n{fault}', status=3)
        self.assertEqual(report["outcome"]["r2"], "got 0")
        self.assertNotEqual(report["outcome"]["r3"], "got 0")


class Prompt(Case):
    def round_trip_ms(self, *arguments: object) -> float:
        output = self.execute("mininet/prompt.py", *arguments, stdin="h1 ping -c 1 -W 10 h2\n")
        times = re.findall(r"time=([0-9.]+) ms", output.stdout + output.stderr)
        self.assertEqual(len(times), 1, output)
        return float(times[0])

    def test_the_flags_apply_to_the_links_without_their_own_settings(self) -> None:
        file = self.topology(f'{TWO_HOSTS}; self.addLink(s1, h2, delay="30ms", bw=10, max_queue_size=5)')
        # wirefilter can be 1 ms early on each link in each direction.
        self.assertGreater(self.round_trip_ms(file, "--delay", "20ms"), 96)
        lost = self.execute(
            "mininet/prompt.py", "--topo", "single,2", "--loss", "100%", stdin="h1 ping -c 1 -W 1 h2\n"
        )
        self.assertIn("100% packet loss", lost.stdout + lost.stderr)

    def type(self, commands: list[str], *arguments: object) -> str:
        """Returns what the prompt prints for `commands`."""
        result = self.execute("mininet/prompt.py", *arguments, stdin="\n".join([*commands, ""]))
        return result.stdout + result.stderr

    def test_a_queue_without_a_rate_gets_a_warning(self) -> None:
        file = self.topology(f"{TWO_HOSTS}; self.addLink(h2, s1, max_queue_size=2)")
        result = self.execute("mininet/prompt.py", file)
        self.assertIn("warning: ignoring max_queue_size of h2-s1", result.stderr)

    def test_a_script_is_referred_to_the_import(self) -> None:
        file = self.topology(TWO_HOSTS, "Mininet().start()")
        self.assertIn("topo --import FILE", self.execute("mininet/prompt.py", file, status=2).stderr)

    def test_a_stated_zero_is_kept(self) -> None:
        links = "self.addLink(h1, s1, loss=0); self.addLink(h2, s1, loss=0)"
        file = self.topology(TWO_HOSTS.replace("self.addLink(h1, s1)", links))
        self.assertIn(" 0% dropped", self.type(["pingall"], file, "--loss", "100%"))

    def test_names_work_with_a_delay_or_are_refused(self) -> None:
        links = 'self.addLink(self.addHost("h1"), s); self.addLink(self.addHost("h2"), s, intfName2="uplink")'
        file = self.topology(f"s = self.addSwitch(n); {links}")
        self.assertIn(
            " 0% dropped", self.type(["pingall"], file, "--topo", "Mine,backbone01", "--delay", "5ms")
        )
        refused = self.execute("mininet/prompt.py", file, "--topo", "Mine,backbone012", status=2)
        self.assertIn("next: shorten the name", refused.stderr)

    def test_each_command_works_or_says_what_to_type(self) -> None:
        replies = {
            "dpctl dump-flows": "next: `dpctl show`",
            "dpctl show": "bridge id",
            "dump": "<Host h1:",
            "gterm h1": "next: xterm NODE",
            "help": "Documented commands",
            "intfs": "h1: h1-eth0",
            "iperf": "*** Results: ['",
            "iperf h1 s1": "two different hosts",
            "iperfudp 1M h1 h2": "*** Results: ['1M', '",
            "links": "(OK OK)",
            "net": "h2 h2-eth0:s1-eth2",
            "nodes": "h1 h2 s1",
            "pingall": "0% dropped",
            "pingallfull": "h2->h1: 1/1",
            "pingpair": "0% dropped",
            "pingpairfull": "h1->h2: 1/1",
            "ports": "s1-eth2:2",
            "px print(6 * 7)": "42",
            "py 6 * 9": "54",
            "py h1.intf().config(delay='100ms')": "cannot change `delay`",
            "sh echo $((6 * 11))": "66",
            "source missing": "cannot read the file `missing`",
            "switch s9 stop": "with one of s1",
            "time nodes": "Elapsed time",
            "wait": "need no controller",
            "x h9": "expected a node and a program",
            "xterm h1": "needs a local X display",
            "noecho h1 echo $((6 * 13))": "78",
        }
        stdin = "".join(f"sh echo @@@\n{command}\n" for command in replies)
        prompt = "env -u DISPLAY PYTHONUNBUFFERED=1 mininet/prompt.py --topo single,2 2>&1"
        printed = self.execute("sh", "-c", prompt, stdin=stdin).stdout.split("@@@\n")[1:]
        self.assertEqual(len(printed), len(replies), printed)
        for (command, reply), text in zip(replies.items(), printed):
            self.assertIn(reply, text, command)

    def test_a_restarted_switch_keeps_the_delays(self) -> None:
        commands = ["switch s1 stop", "pingall 1", "switch s1 start", "h1 ping -c 1 -w 10 h2"]
        printed = self.type(commands, "--topo", "single,2", "--delay", "20ms")
        self.assertIn("100% dropped", printed)
        self.assertGreater(float(re.findall(r"time=([0-9.]+) ms", printed)[0]), 76)

    def test_a_host_has_its_routes_again_when_its_link_is_up(self) -> None:
        file = self.topology(TWO_HOSTS.replace('"h1"', '"h1", defaultRoute="via 10.0.0.2"'))
        printed = self.type(["link h1 s1 down", "link h1 s1 up", "h1 ip route"], file)
        self.assertIn("default via 10.0.0.2", printed)

    def test_sigterm_ends_the_prompt_and_its_programs(self) -> None:
        argv = ["env", f"TMPDIR={self.directory}", str(ROOT / "mininet/prompt.py")]
        argv += [str(ROOT / "07-paxos/mininet/topo.py"), "--delay", "1ms"]
        with subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as prompt:
            assert prompt.stdin and prompt.stdout
            self.addCleanup(prompt.kill)
            print("sh readlink /proc/self/ns/pid; sleep 600", file=prompt.stdin, flush=True)
            namespace = next(line for line in prompt.stdout if "pid:[" in line).split("pid:")[1].strip()
            prompt.terminate()
            self.assertEqual(prompt.wait(timeout=60), 128 + signal.SIGTERM)
        self.assertNotIn(namespace.strip("[]"), self.execute("ps", "-eo", "pidns=").stdout.split())
        self.assertEqual(list(self.directory.iterdir()), [])

    def test_the_names_of_renamed_hosts_are_printed(self) -> None:
        sites = self.write("sites.csv", "from,to,latency\nparis,eu-west-1,10\n")
        self.execute(PROGRAMS / "course", "topo", "--import", sites, "--out", self.directory)
        self.assertIn("_h2 is eu-west-1", self.type([], self.directory / "network.json"))

    def test_a_topology_may_have_loops(self) -> None:
        loop = 's2 = self.addSwitch("s2"); self.addLink(h2, s2); self.addLink(s1, s2); self.addLink(s1, s2)'
        self.round_trip_ms(self.topology(f"{TWO_HOSTS}; {loop}"))

    def test_an_imported_triangle_routes_around_a_link_that_is_down(self) -> None:
        sites = self.write("sites.csv", "from,to,latency\na,b,10\nb,c,100\nc,a,100\n")
        self.execute(PROGRAMS / "course", "topo", "--import", sites, "--out", self.directory)
        ping = "a ping -c 1 -W 10 b\n"
        commands = f"{ping}link s1 s2 down\n{ping}"
        output = self.execute("mininet/prompt.py", self.directory / "network.json", stdin=commands)
        times = re.findall(r"time=([0-9.]+) ms", output.stdout + output.stderr)
        self.assertEqual(len(times), 2, output)
        self.assertGreater(float(times[1]), 190)

    def test_each_topology_works_with_plain_mn(self) -> None:
        for file in sorted(ROOT.glob("[0-9][0-9]-*/mininet/topo.py")):
            name = file.parents[1].name.partition("-")[2]
            flags = ["--topo", name, "--switch", "lxbr", "--controller", "none", "--test", "build"]
            output = self.execute(*PRIVATE, "mn", "--custom", file, *flags)
            self.assertIn("completed in", output.stderr)
            self.assertNotIn("Caught exception", output.stderr)


class Systems(Case):
    def test_a_run_under_sudo_keeps_the_environment_and_the_owner(self) -> None:
        (self.directory / "bin").mkdir()
        self.write("bin/mine", '#!/bin/sh\necho @start get 1 | tee "$NODE_OUT/file"').chmod(0o755)
        self.write("s.toml", "nodes = [{ name = 'c', client = true, run = 'mine' }]")
        sudo = ["env", "-iC", self.directory, "PATH=/usr/bin:/bin", "SUDO_UID=1234", "SUDO_GID=1234"]
        run = [PROGRAMS / "course", "run", "s.toml", "--points", "out/run.lp"]

        self.assertIn("--preserve-env=VIRTUAL_ENV", self.execute(*sudo, *run, status=2).stderr)
        self.execute(*sudo, f"VIRTUAL_ENV={self.directory}", *run, "--on", "mininet")
        written = [self.directory / "target", self.directory / "out"]
        self.assertEqual(self.execute("find", *written, "!", "-uid", 1234).stdout, "")

    def test_the_documented_system_has_the_outage_of_each_fault(self) -> None:
        page = (ROOT / "docs/experiments/programs.md").read_text()
        script, system, crash = re.findall(r"(?s)```(?:sh|toml)\n(.*?)```", page)[:3]
        self.write("client.sh", script.replace("seq 100", "seq 40"))
        run = [PROGRAMS / "course", "run", self.write("web.toml", system), "--on", "mininet", "--json"]
        outage = 'at = "500ms", duration = "2s"'
        for experiment in [
            crash,
            f'limit = "1m"\nfaults = [{{ fault = "loss", chance = "100%", to = ["server"], {outage} }}]',
            f'limit = "1m"\ntopology = {{ cuts = [{{ link = "h1-s1", {outage} }}] }}',
        ]:
            with self.subTest(experiment):
                output = self.execute(*run, "--experiment", self.write("experiment.toml", experiment))
                counts = json.loads(output.stdout)["times"]["operations"]
                self.assertEqual(counts["ok"] + counts["failed"], 80)
                self.assertGreater(counts["failed"], 0)
                self.assertGreater(counts["ok"], 0)


if __name__ == "__main__":
    unittest.main()
