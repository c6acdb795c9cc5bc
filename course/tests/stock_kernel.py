#!/usr/bin/python3
"""Compares Mininet's links with hand calculations, on a kernel with netem and its default limits.

`.ci/deep stock-kernel` runs this as an ordinary user in a guest whose clock counts instructions, so that the
upper bounds hold on a busy machine too. They leave a few ms for the guest's slow CPU.
"""

from __future__ import annotations

import shutil
import statistics
import unittest
from pathlib import Path

from mininet_world import PROGRAMS, Case

# The path between the two ends has 5 links, of which s2-s3 is the middle one.
LINE = '[topology]\nkind = "linear"\nhosts = 4\n'
FORWARD, BACKWARD = ("h1", "h4"), ("h4", "h1")


class Links(Case):
    def latencies(
        self, topology: str, count: int, interval_ms: float, ends: tuple[str, str] = FORWARD
    ) -> list[float]:
        """Sends frames of 8,000 bits along the line, and returns the latency of each arrival in ms."""
        self.setUp()
        shutil.copy(Path(__file__).with_name("link_probe.py"), self.directory)
        system = f"""
            [[nodes]]
            name = "receiver"
            run = "python3 -S link_probe.py receive >latencies; sleep 600"
            ready = "test -e ready"
            [[nodes]]
            name = "sender"
            client = true
            run = "python3 -S link_probe.py send {count} {interval_ms}"
        """
        placement = f'[placement.hosts]\n{ends[0]} = ["sender"]\n{ends[1]} = ["receiver"]'
        experiment = self.write("experiment.toml", f'limit = "1m"\n{LINE}{topology}\n{placement}')
        run = [PROGRAMS / "course", "run", self.write("system.toml", system)]
        self.execute(*run, "--on", "mininet", "--experiment", experiment)
        return [float(line) for line in (self.directory / "latencies").read_text().split()]

    def assert_between(self, what: str, value: float, low: float, high: float) -> None:
        print(f"{what}: {value:.1f}, expected {low} to {high}", flush=True)
        self.assertTrue(low <= value <= high, what)

    def test_delays_add_up(self) -> None:
        latencies = self.latencies('delay = "10500us"', 20, 50)
        self.assert_between("ms over 5 links of 10.5 ms", statistics.median(latencies), 52.5, 54)

    def test_each_link_transmits_a_packet_in_full(self) -> None:
        latencies = self.latencies('rate = "1mbit"\ndelay = "2ms"', 20, 50)
        self.assert_between("ms over 5 links of 8 + 2 ms", statistics.median(latencies), 50, 51.5)

    def test_the_packets_of_a_message_are_pipelined(self) -> None:
        roles = 'roles = { subscribers = 1, samples = 12, interval = "400ms", length = 10000 }'
        placement = 'placement.hosts = { h1 = ["publisher"], h4 = ["s1"] }'
        output = self.run_lab(
            "flatbuf", "mininet", f'limit = "1m"\n{roles}\n{placement}\n{LINE}rate = "10mbit"'
        )

        median_us = int(output.stdout.split('"latency_p50_us":')[1].split(",")[0])
        # The 28 packets need 33.5 ms on the first link, and the last one about 1.2 ms on each of the others.
        self.assert_between("ms for 40,056 bytes", median_us / 1000, 37, 46)

    def test_a_full_queue_delays_and_drops(self) -> None:
        bottleneck = 'links = [{ link = "s2-s3", rate = "1mbit", delay = "30ms" }]\nqueues = { s2-s3 = 20 }'
        for ends in (FORWARD, BACKWARD):
            latencies = self.latencies(bottleneck, 500, 2, ends)

            # The link transmits 125 packets in that second, and then its queue.
            self.assert_between("packets through the queue", len(latencies), 144, 148)
            self.assert_between("ms behind 20 packets of 8 ms", statistics.median(latencies), 186, 192)

    def test_each_link_loses_its_share(self) -> None:
        arrived = len(self.latencies('loss = "10%"', 2000, 1))
        # 2,000 · 0.9⁵ is 1,181, and the bounds are 5 standard deviations.
        self.assert_between("packets over 5 lossy links", arrived, 1071, 1291)

    def test_lost_packets_use_up_the_rate(self) -> None:
        lossy = 'links = [{ link = "s2-s3", rate = "2mbit", loss = "20%" }]'
        for queue, ends in (("", FORWARD), ("", BACKWARD), ("queues = { s2-s3 = 1000 }", BACKWARD)):
            latencies = self.latencies(f"{lossy}\n{queue}", 1000, 1, ends)

            self.assert_between("packets over a lossy link", len(latencies), 737, 863)
            # The last packet is sent after 1 s, and has been transmitted after 1,000 · 4 ms.
            self.assert_between("ms of the last packet", latencies[-1], 2950, 3020)


class Defaults(Case):
    def test_the_prompt_has_room_for_100_hosts(self) -> None:
        self.assertEqual(Path("/proc/sys/net/ipv4/neigh/default/gc_thresh3").read_text(), "1024\n")
        send = "for n in {1..100}; do echo >/dev/udp/10.0.0.$n/9; done"
        # This column counts the datagrams that have arrived at a closed port.
        count = "awk '/^Udp: [0-9]/ { print $3 }' /proc/net/snmp"
        commands = (
            f'py len([host.cmd("{send}") for host in net.hosts])\n'
            f'py "arrived: %d" % sum(int(host.cmd("{count}")) for host in net.hosts)\n'
            "h100 ping -c 1 h99\n"
        )

        output = self.execute("mininet/prompt.py", "--topo", "single,100", stdin=commands)

        self.assertRegex(output.stdout + output.stderr, "(?s)arrived: 10000.* 1 received")
        self.assertNotIn("table overflow", self.execute("sudo", "dmesg").stdout)

    def test_the_remedy_for_a_missing_congestion_control_works(self) -> None:
        flow = 'topology = { rate = "1mbit", traffic = [{ from = "h1", to = "h2", tcp = "bbr" }] }'
        experiment = f"roles.messages = 5\n{flow}"
        self.assertIn(
            "`sudo modprobe tcp_bbr`", self.run_lab("metrics", "mininet", experiment, status=2).stderr
        )

        self.execute("sudo", "modprobe", "tcp_bbr")

        self.run_lab("metrics", "mininet", experiment)


if __name__ == "__main__":
    unittest.main()
