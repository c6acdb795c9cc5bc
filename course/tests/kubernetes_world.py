#!/usr/bin/python3
"""Tests the kubernetes world and the generated manifests on a real cluster.

`.ci/deep kubernetes` runs it through `.ci/kubernetes-cluster`. It refuses to run anywhere else, so it
never uses the machine's own context.
"""

from __future__ import annotations

import csv
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import fault_effects

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "debug"
TIMEOUT = 300
MACHINES = ["node1", "node2", "node3"]
CRASH = '[[faults]]\nfault = "crash"\nnode = "{}"\nat = "{}"\nduration = "{}"\n'
# Paxos decides at once, but the run lasts until its last fault.
LONG_RUN = 'limit = "200s"\n' + CRASH.format("a1", "190s", "1s")


def kubectl(*arguments: object, admin: bool = False) -> str:
    user = ["--kubeconfig", os.environ["ADMIN_KUBECONFIG"], "--namespace=student"] if admin else []
    command = ["kubectl", *user, *map(str, arguments)]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=TIMEOUT).stdout


def objects() -> list[str]:
    """Returns all objects that a run or a deployment creates."""
    return kubectl("get", "jobs,pods,statefulsets,services,pvc", "--output=name").split()


def events(report: dict[str, Any]) -> list[dict[str, Any]]:
    return [json.loads(line) for line in (ROOT / report["trace"]).read_text().splitlines()[1:]]


def wait_for(what: str, is_true: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not is_true():
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {what}; the namespace has {objects()}")
        time.sleep(0.5)


class Case(unittest.TestCase):
    """A test with a temporary directory, which must leave the namespace empty."""

    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.addCleanup(lambda: self.assertEqual(objects(), []))
        self.directory = Path(directory.name)
        self.environment = dict(os.environ)

    def write(self, name: str, text: str) -> Path:
        (self.directory / name).write_text(text)
        return self.directory / name

    def execute(self, program: str, *arguments: object, status: int = 0) -> subprocess.CompletedProcess[str]:
        command = [str(PROGRAMS / program), *map(str, arguments)]
        result = subprocess.run(
            command, cwd=ROOT, env=self.environment, capture_output=True, text=True, timeout=TIMEOUT
        )
        self.assertEqual(result.returncode, status, f"{command}\n{result.stdout}{result.stderr}")
        return result

    def report(self, lab: str, *flags: object, status: int = 0) -> dict[str, Any]:
        result = self.execute("course", "run", lab, "--json", *flags, status=status)
        context = "Kubernetes context `test` (https://10.243.0.100:6443), namespace `student`\n"
        self.assertEqual(result.stderr.count(context), 1, result.stderr)
        report: dict[str, Any] = json.loads(result.stdout)
        return report

    def start(self, line: str) -> subprocess.Popen[str]:
        """Starts a long run, and returns once it has printed `line`."""
        experiment = self.write("long.toml", LONG_RUN)
        command = [str(PROGRAMS / "course"), "run", "07", "--on=kubernetes", f"--experiment={experiment}"]
        run = subprocess.Popen(command, cwd=ROOT, stderr=subprocess.PIPE, text=True, start_new_session=True)
        assert run.stderr
        self.addCleanup(run.stderr.close)
        self.addCleanup(run.kill)
        self.assertTrue(any(line in printed for printed in run.stderr))
        return run

    def restrict_resources(self) -> str:
        """Adds a LimitRange that refuses the default pods, and returns a flag that satisfies it."""
        limits = {"type": "Container", "min": {"cpu": "100m"}, "max": {"memory": "128Mi"}}
        spec = {"limits": [{**limits, "maxLimitRequestRatio": {"cpu": "1.2", "memory": "1.2"}}]}
        policy = {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "strict"}, "spec": spec}
        kubectl("create", "--filename", self.write("policy.json", json.dumps(policy)), admin=True)
        self.addCleanup(kubectl, "delete", "limitrange", "strict", admin=True)
        return "--resources=requests.cpu=200m,limits.cpu=0.2,requests.memory=128Mi,limits.memory=128Mi"


class Effects(fault_effects.Effects):
    world = "kubernetes"


class Experiments(Case):
    def test_kademlia_keeps_its_values_while_nodes_crash(self) -> None:
        report = self.report("05", "--on=kubernetes", "--experiment=05-kademlia/experiments/crashes.toml")
        self.assertEqual((report["world"], len(report["nodes"])), ("kubernetes", 21))
        self.assertEqual(report["faults"], {"crash": 5})
        outputs = [event["body"] for event in events(report) if event["kind"] == "output"]
        lookups = [output["Looked"] for output in outputs if "Looked" in output]
        self.assertEqual(len(lookups), 60)
        # Only a node that has just restarted, and so has no contact to ask, may miss a value.
        self.assertEqual([lookup for lookup in lookups if lookup["value"] is None and lookup["steps"]], [])
        self.assertEqual((report["violations"], report["host"]), ([], None))

    def test_paxos_passes_with_its_partition_on_three_machines(self) -> None:
        started = time.monotonic()
        report = self.report("07", "--on=kubernetes")
        print(f"{time.monotonic() - started:.1f} s from the command to the report", end=" ", file=sys.stderr)
        self.assertTrue(report["outcome"]["decided"])
        self.assertEqual(report["faults"], {"crash": 1, "partition": 1})
        # A busy machine may send nothing during its 50 ms, so `Effects` tests a longer partition.
        print(f"idle faults: {report['idle_faults']}", end=" ", file=sys.stderr)
        self.assertEqual(set(report["machines"]), set(report["nodes"]))
        self.assertEqual(set(report["machines"].values()), set(MACHINES))

    def test_one_machine_has_a_wrong_clock(self) -> None:
        # A node that is started by hand stamps its events with the wall clock, and names its trace after it.
        run = self.start("nodes running")
        (pod, *_) = kubectl("get", "pods", "--field-selector=spec.nodeName=node3", "--output=name").split()
        peers = "--peers=p1=127.0.0.1:7001,a1=127.0.0.1:7002,c1=127.0.0.1:7003"
        before = time.time()
        kubectl("exec", pod, "--", "/paxos", "node", "a1", peers, "--timeout=1", "--trace=/data/clock")
        exported = kubectl("exec", pod, "--", "/paxos", "pod", "--export=/data/clock")
        run.terminate()
        run.wait(TIMEOUT)

        self.assertGreater(int(exported.split(".")[1]) / 1e6, before + 3)

    def test_write_skew_is_caught(self) -> None:
        # The delay makes the two transactions overlap.
        text = (ROOT / "14-shards/experiments/write-skew.toml").read_text()
        text = 'limit = "200s"\n' + re.sub(r"(?m)^limit = .*", "", text)
        experiment = self.write("skew.toml", text + '[[faults]]\nfault = "slow"\nat = "0s"\nby = "100ms"\n')
        report = self.report("14", "--on=kubernetes", "--experiment", experiment, status=1)
        self.assertIn("serializ", report["violations"][0]["rule"])

    def test_machines_that_cannot_reach_each_other_get_a_note(self) -> None:
        for machine in MACHINES:
            subprocess.check_call(["bridge", "link", "set", "dev", machine, "isolated", "on"])
            self.addCleanup(
                subprocess.check_call, ["bridge", "link", "set", "dev", machine, "isolated", "off"]
            )
        experiment = self.write(
            "three.toml", 'limit = "8s"\n[roles]\nproposers = 1\nacceptors = 1\nvalues = ["a"]'
        )
        report = self.report("07", "--on=kubernetes", "--experiment", experiment, status=3)
        self.assertIn("could not reach each other", " ".join(report["notes"]))

    def test_a_killed_node_restarts_with_its_data(self) -> None:
        faults = CRASH.format("a1..a3", "3s", "100ms") + CRASH.format("l1", "10s", "100ms")
        experiment = self.write("crash.toml", f'limit = "60s"\n{faults}')
        report = self.report("07", "--on=kubernetes", "--experiment", experiment)
        restarts = [event for event in events(report) if event["kind"] == "restart" and event["node"] != "l1"]
        self.assertEqual([event["body"]["writes"] > 0 for event in restarts], [True] * 3)

    def test_each_iteration_kills_the_acceptors_after_their_promises(self) -> None:
        flags = ["--on=kubernetes", "--kill-after=Promise", "--iterations=2", "--json"]
        reports = map(json.loads, self.execute("paxos", "run", *flags).stdout.splitlines())
        self.assertEqual([report["faults"]["crash"] >= 2 for report in reports], [True, True])

    def test_a_quota_on_cpu_limits_is_met_and_announced(self) -> None:
        kubectl("create", "quota", "cpus", "--hard=limits.cpu=2", admin=True)
        self.addCleanup(kubectl, "delete", "quota", "cpus", admin=True)
        kubectl("wait", "quota/cpus", "--for=jsonpath={.status.used}")
        self.assertIn("more than 200m of a CPU", " ".join(self.report("07", "--on=kubernetes")["notes"]))

    def test_raft_replaces_its_leader_in_both_worlds(self) -> None:
        text = 'limit = "120s"\n[roles]\nrequests = 60\nevery = "100ms"\n'
        text += CRASH.format("leader", "4s", "2s")
        report = self.report("10", "--compare=sim,kubernetes", "--experiment", self.write("raft.toml", text))
        self.assertEqual(report["finished"], [1, 1])
        (failover,) = [measure for measure in report["measures"] if measure["name"] == "failover"]
        self.assertGreater(failover["kubernetes"]["median"], 0)

    def test_a_study_on_several_machines_passes_with_notes_on_the_clocks(self) -> None:
        table = self.directory / "runs.csv"
        self.report("07", "--on=kubernetes", "--sweep=roles.acceptors=3,5", "--csv", table)

        rows = list(csv.DictReader(table.read_text().splitlines()))
        self.assertEqual([row["result"] for row in rows], ["held"] * 2)
        for text in ["on several machines", "compare two clocks"]:
            self.assertIn(text, rows[0]["run notes"])
        self.assertGreater(int(rows[0]["Asked to Answered [us]"]), 0)


class Endings(Case):
    def test_ctrl_c_removes_only_the_own_job(self) -> None:
        other = self.start("nodes running")
        others = objects()
        for line in ["pods as the Job", "nodes running"]:
            run = self.start(line)
            os.killpg(run.pid, signal.SIGINT)
            self.assertEqual(run.wait(TIMEOUT), 130)
            self.assertEqual(objects(), others)
        other.terminate()
        self.assertEqual(other.wait(TIMEOUT), 130)

    def test_the_job_of_a_killed_driver_disappears(self) -> None:
        run = self.start("nodes running")
        os.killpg(run.pid, signal.SIGKILL)
        run.wait()
        started = time.monotonic()
        wait_for("the Job to disappear", lambda: not objects())
        self.assertLess(time.monotonic() - started, 150, "the pods ran until the end of the experiment")

    def test_a_deleted_pod_ends_the_run_with_an_error(self) -> None:
        run = self.start("nodes running")
        kubectl("delete", objects()[-1], "--wait=false")
        self.assertEqual(run.wait(TIMEOUT), 2)
        assert run.stderr
        self.assertIn("was deleted", run.stderr.read())

    def test_a_lost_machine_ends_the_run_with_what_is_left(self) -> None:
        run = self.start("nodes running")
        stranded = kubectl("get", "pods", "--field-selector=spec.nodeName=node2", "--output=name").split()
        self.addCleanup(
            wait_for, "node2", lambda: "taints" not in kubectl("get", "nodes", "-oyaml", admin=True)
        )
        self.addCleanup(wait_for, "the pods to disappear", lambda: not objects())
        self.addCleanup(subprocess.check_call, ["ip", "link", "set", "node2", "up"])

        subprocess.check_call(["ip", "link", "set", "node2", "down"])
        started = time.monotonic()
        self.assertEqual(run.wait(TIMEOUT), 2)
        print(f"{time.monotonic() - started:.0f} s until the error", end=" ", file=sys.stderr)

        assert run.stderr
        error = run.stderr.read()
        self.assertIn("lost the connection to the machine node2;", error)
        for pod in stranded:
            self.assertIn(pod.removeprefix("pod/"), error)
        kubectl(*re.findall(r"`kubectl (delete .*?)`", error)[0].split())


class Errors(Case):
    def assert_error(self, program: str, flags: list[str], *texts: str) -> None:
        error = self.execute(program, "run", *flags, "--on=kubernetes", status=2).stderr.splitlines()[-1]
        for text in texts:
            self.assertIn(text, error)

    def test_missing_image(self) -> None:
        self.assert_error("course", ["07", "--image=other"], "cannot get the image", "load the image")
        self.assert_error("course", ["07", "--image=127.0.0.1:1/course"], "cannot get the image", "push the")

    def test_image_without_the_program(self) -> None:
        self.assert_error("course", ["07", "--image=pause"], "has no program /paxos", "`docker/build 07`")

    def test_outdated_image(self) -> None:
        self.assert_error("paxos", ["--sources=1"], "not built from the current code", "`docker/build 07`")

    def test_exhausted_quota(self) -> None:
        kubectl("create", "quota", "small", "--hard=pods=3", admin=True)
        self.addCleanup(kubectl, "delete", "quota", "small", admin=True)
        kubectl("wait", "quota/small", "--for=jsonpath={.status.used.pods}=0")
        self.assert_error("course", ["07"], "only 3 of 8 pods (exceeded quota", "--resources")

    def test_limit_range_names_the_flag_that_satisfies_it(self) -> None:
        flag = self.restrict_resources()
        self.assert_error("course", ["07"], "only 0 of 8 pods", "minimum cpu usage", "--resources")
        self.assertTrue(self.report("07", "--on=kubernetes", flag)["outcome"]["decided"])

    def test_no_machine(self) -> None:
        kubectl("cordon", *MACHINES, admin=True)
        self.addCleanup(kubectl, "uncordon", *MACHINES, admin=True)
        self.assert_error("course", ["07"], "8 of 8 pods cannot be scheduled", "next: reduce")

    def test_foreign_namespace(self) -> None:
        config = Path(os.environ["KUBECONFIG"]).read_text()
        config = config.replace("namespace: student", "namespace: default")
        self.environment["KUBECONFIG"] = str(self.write("config.yaml", config))
        self.assert_error("course", ["07"], "forbidden", "select your own namespace")


class Manifests(Case):
    def generate(self, lab: str, roles: str, *flags: str) -> Path:
        experiment = self.write("small.toml", f"[roles]\n{roles}")
        manifest = self.directory / "manifest.yaml"
        files = ["--experiment", experiment, "-o", manifest]
        self.execute("course", "manifest", lab, "--to=kubernetes", *files, *flags)
        return manifest

    def delete(self, manifest: Path) -> None:
        kubectl("delete", "--filename", manifest, "--ignore-not-found")
        wait_for("the pods and the volume claims to disappear", lambda: not objects())

    def logs(self, job: str) -> str:
        kubectl("wait", "--for=condition=complete", f"--timeout={TIMEOUT}s", f"job/{job}")
        return kubectl("logs", f"job/{job}")

    def test_resources_satisfy_a_limit_range(self) -> None:
        manifest = self.generate("07", 'proposers = 1\nvalues = ["red"]', self.restrict_resources())
        self.addCleanup(self.delete, manifest)
        kubectl("apply", "--filename", manifest)
        self.assertIn('{"Answered":"red"}', self.logs("paxos-c1"))

    def test_a_second_deployment_of_paxos_has_no_old_data(self) -> None:
        for value in ["red", "green"]:
            manifest = self.generate("07", f'proposers = 1\nvalues = ["{value}"]')
            self.addCleanup(self.delete, manifest)
            kubectl("apply", "--filename", manifest)
            self.assertIn(f'{{"Answered":"{value}"}}', self.logs("paxos-c1"))
            self.delete(manifest)

    def test_a_client_that_starts_first_waits_for_the_network_but_not_for_the_dns_cache(self) -> None:
        manifest = self.generate("05", "nodes = 8\nk = 3\nvalues = 10")
        self.addCleanup(self.delete, manifest)
        without_nodes = self.write("early.yaml", manifest.read_text().replace("replicas: 8", "replicas: 0"))
        kubectl("apply", "--filename", without_nodes)
        kubectl("wait", "--for=jsonpath={.status.ready}=1", f"--timeout={TIMEOUT}s", "job/kademlia-client")
        wait_for("the client to wait", lambda: "waits for n8" in kubectl("logs", "job/kademlia-client"))

        # The client has been asking for n8, so a cached failure would hide that node for up to 30 s.
        kubectl("apply", "--filename", manifest)
        kubectl("rollout", "status", "statefulset/kademlia-n", f"--timeout={TIMEOUT}s")
        ready = time.monotonic()
        wait_for("the servers", lambda: "gives the servers" in kubectl("logs", "job/kademlia-client"))
        self.assertLess(time.monotonic() - ready, 10, "the client found the running servers late")

        copies = re.findall(r'"Stored":.*?"copies":(\d+)', self.logs("kademlia-client"))
        self.assertEqual([int(count) >= 3 for count in copies], [True] * 10)


if __name__ == "__main__":
    if "ADMIN_KUBECONFIG" not in os.environ:
        sys.exit("this test needs a cluster of its own; next: .ci/deep kubernetes")
    unittest.main()
