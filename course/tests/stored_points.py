#!/usr/bin/env python3
"""Tests that InfluxDB 1 and VictoriaMetrics store each row of `run --points` as one point.

It needs root, Mininet, both databases and `cargo build --bins`. Each test starts its servers on loopback.
"""

from __future__ import annotations

import contextlib
import json
import re
import shutil
import socket
import subprocess
import time
import unittest
import urllib.parse
import urllib.request
from collections.abc import Callable
from typing import Any

from mininet_world import PROGRAMS, ROOT, Case

HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def request(url: str, body: bytes | None = None, **query: str) -> str:
    with HTTP.open(f"{url}?{urllib.parse.urlencode(query)}", body, timeout=120) as response:
        return str(response.read().decode())


def wait_for(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        with contextlib.suppress(OSError):
            if condition():
                return
        time.sleep(0.1)
    raise TimeoutError(f"waited in vain for {what}")


class StoredPoints(Case):
    def setUp(self) -> None:
        super().setUp()
        self.points = self.directory / "run.lp"
        self.log = self.directory / "operations.csv"

        address = free_address()
        data = f"-storageDataPath={self.directory}/victoria"
        self.victoria = self.serve(address, "victoria-metrics", data, f"-httpListenAddr={address}")

        address = free_address()
        settings = f"""
            reporting-disabled = true
            bind-address = "127.0.0.1:0"
            meta = {{ dir = "{self.directory}/meta" }}
            data = {{ dir = "{self.directory}/data", wal-dir = "{self.directory}/wal" }}
            http = {{ bind-address = "{address}" }}
        """
        influxd = shutil.which("influxd") or ROOT / "target/influxdb/usr/bin/influxd"
        self.influx = self.serve(address, influxd, "-config", self.write("influx.conf", settings))
        request(f"{self.influx}/query", b"", q="CREATE DATABASE course")

    def serve(self, address: str, *argv: object) -> str:
        """Starts a server that listens at `address`, and returns its URL."""
        server = subprocess.Popen(list(map(str, argv)), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        wait_for(str(argv[0]), lambda: request(f"http://{address}/ping") == "")
        return f"http://{address}"

    def course(self, program: str, *arguments: object) -> str:
        tool = ["env", f"COURSE_PROGRAM={PROGRAMS / program}", PROGRAMS / "course"]
        return self.execute(*tool, *arguments).stdout

    def store(self, program: str, *arguments: object) -> Any:
        """Performs a run or study, sends its points to both servers, and returns its report."""
        report = self.course(program, "run", *arguments, "--json", "--points", self.points)
        request(f"{self.influx}/write", self.points.read_bytes(), db="course")
        self.execute(PROGRAMS / "metrics", "send", self.points, "--url", self.victoria, "--settle", "0s")
        return json.loads(report)

    def select(self, fields: str, tag: str, kind: str = "") -> dict[str, list[int]]:
        """Returns InfluxDB's values of `fields` up to now, for each value of `tag`."""
        of_kind = f"AND kind = '{kind}'" if kind else ""
        query = f'SELECT {fields} FROM operation WHERE time <= now() {of_kind} GROUP BY "{tag}"'
        result = json.loads(request(f"{self.influx}/query", db="course", q=query))["results"][0]
        return {series["tags"][tag]: series["values"][0][1:] for series in result["series"]}

    def figures(self, field: str, tag: str, kind: str = "") -> dict[str, Any]:
        """Returns what `metrics report` finds in VictoriaMetrics up to now, for each value of `tag`."""
        flags = ["--url", self.victoria, "-m", "operation", "-f", field, "-b", tag, "--until", time.time_ns()]
        flags += ["--where", f"kind={kind}"] if kind else []
        report = json.loads(self.execute(PROGRAMS / "metrics", "report", "--json", *flags).stdout)
        return {group["tags"][tag]: group["figures"] for group in report["groups"]}

    def searchable_points(self) -> int:
        request(f"{self.victoria}/internal/force_flush")
        export = request(f"{self.victoria}/api/v1/export", match="operation_start_us")
        return sum(len(json.loads(line)["values"]) for line in export.splitlines())

    def assert_counts(self, tag: str, expected: dict[str, int]) -> None:
        self.assertEqual({key: row[0] for key, row in self.select("count(start_us)", tag).items()}, expected)
        wait_for("VictoriaMetrics' index", lambda: self.searchable_points() >= sum(expected.values()))
        self.assertEqual({key: row["count"] for key, row in self.figures("start_us", tag).items()}, expected)

    def count_rows(self) -> int:
        return len(self.log.read_text().splitlines()) - 1

    def test_the_documented_query_equals_the_report(self) -> None:
        page = (ROOT / "docs/experiments/database.md").read_text()
        topo = re.findall(r"cargo course (topo .*) --out", page)[0]
        self.course("pubsub", *topo.split(), "--out", self.directory)
        flags = ["--experiment", self.directory / "experiment.toml", "--operations", self.log]
        latencies = self.store("pubsub", "12", "--on", "mininet", *flags)["times"]["latencies"]

        self.assertIn("failover", latencies)
        self.assert_counts("world", {"mininet": self.count_rows()})
        kind = "Published to Heard"
        influx = self.select("count(latency_ns), percentile(latency_ns, 99)", "receiver", kind)
        victoria = self.figures("latency_ns", "receiver", kind)
        for name in ("sub1", "sub2", "sub3"):
            reported = latencies[f"{kind} of {name}"]
            expected = [reported["count"], 1000 * reported["p99_us"]]
            print(f"{name}: count and p99 in ns: {expected}")
            self.assertEqual([victoria[name]["count"], victoria[name]["p99"]], expected)
            self.assertEqual(influx[name], expected)

    def test_each_row_of_every_lab_is_one_point(self) -> None:
        rows = {}
        for lab in sorted(ROOT.glob("[0-9][0-9]-*")):
            self.store(lab.name[3:], lab.name, "--operations", self.log)
            rows[lab.name] = self.count_rows()
        for name in ("02-messages", "17-mapreduce", "18-byzantine"):
            self.assertEqual(rows.pop(name), 0)
        self.assert_counts("subject", rows)

    def test_a_study_of_a_system_may_have_any_characters(self) -> None:
        script = r"""t=${EPOCHREALTIME/[.,]}; for n in 1 2 3; do echo @start 'a,"=\' $n $t; done"""
        node = f"[[nodes]]\nname = 'c'\nclient = true\nrun = {json.dumps(script)}"
        system = self.write("my system.toml", f"roles = {{ word = '' }}\n{node}")
        self.store("course", system, "--runs", 2, "--sweep", 'roles.word=a b=c,ü\\,x\ny,5%"')

        self.assert_counts("kind", {'a,"=%5C': 24})
        self.assert_counts("roles.word", {"a b=c": 6, "ü%5C": 6, "x%0Ay": 6, '5%"': 6})


if __name__ == "__main__":
    unittest.main()
