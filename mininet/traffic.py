"""Runs the flows of `topology.traffic` and the commands of `--exec`, beside the nodes."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from mininet.node import Node

from commands import SetupError, inside, run

# How long the flows run before the nodes start, so that TCP's slow start is over.
LEAD_S = 2
# The duration of a flow, which exceeds that of any run.
FLOW_S = 1_000_000
FIRST_PORT = 5001
# The UDP payload of a full Ethernet frame, and the size of that frame, in bytes.
PAYLOAD_BYTES, FRAME_BYTES = 1472, 1514
# How long a command may take to exit after SIGINT.
GRACE_S = 2
CAPTURE_PROGRAM = re.compile(r"\b(tcpdump|tshark|dumpcap)\b")
# How long such a program may take to begin its capture.
CAPTURE_START_S = 10
# The kernel hands tcpdump a partly filled buffer at the latest at the second tick of a timer of 1 s.
CAPTURE_FLUSH_S = 2.2
BITS_PER_UNIT = {"kbit": 1e3, "mbit": 1e6, "gbit": 1e9}


def start_flows(flows: list[dict[str, str]], hosts: dict[str, Node], on_exit: Callable[[str], None]) -> None:
    """Starts iperf for each flow, and waits for the lead time. `on_exit` gets an error if one exits."""
    if not flows:
        return
    if not shutil.which("iperf"):
        raise SetupError("topology.traffic needs iperf; install it: sudo apt-get install iperf")

    for port, flow in enumerate(flows, FIRST_PORT):
        source, sink = hosts[flow["from"]], hosts[flow["to"]]
        name = f"the flow from {flow['from']} to {flow['to']}"
        options = client_options(flow, source)
        start_iperf(sink, ["-s", "-p", str(port), *(["-u"] if "udp" in flow else [])], name, on_exit)
        wait_until_listening(sink, port)
        start_iperf(source, ["-c", sink.IP(), "-p", str(port), "-t", str(FLOW_S), *options], name, on_exit)
    time.sleep(LEAD_S)


def client_options(flow: dict[str, str], source: Node) -> list[str]:
    """Returns the options with which iperf sends `flow`."""
    if "udp" in flow:
        bits_per_second = float(flow["udp"][:-4]) * BITS_PER_UNIT[flow["udp"][-4:]]
        # iperf counts the payload, and a link counts whole frames.
        return [
            "-u",
            "-l",
            str(PAYLOAD_BYTES),
            "-b",
            str(round(bits_per_second * PAYLOAD_BYTES / FRAME_BYTES)),
        ]

    # iperf only warns about an algorithm that it cannot select, and then uses the kernel's default.
    probe = "import socket, sys; socket.socket().setsockopt(6, socket.TCP_CONGESTION, sys.argv[1].encode())"
    try:
        run(*inside(source, sys.executable, "-c", probe, flow["tcp"]))
    except SetupError:
        raise SetupError(
            f"topology.traffic cannot use the congestion control `{flow['tcp']}`; next: load its module "
            f"with `sudo modprobe tcp_{flow['tcp']}`, or use one that "
            "/proc/sys/net/ipv4/tcp_available_congestion_control lists"
        ) from None
    return ["-Z", flow["tcp"]]


def start_iperf(host: Node, options: list[str], name: str, on_exit: Callable[[str], None]) -> None:
    """Starts iperf on `host`. It has its own session, so that Ctrl-C does not look like its failure."""
    iperf = subprocess.Popen(
        inside(host, "iperf", *options),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )

    def watch() -> None:
        _, stderr = iperf.communicate()
        on_exit(
            f"iperf for {name} has exited with status {iperf.returncode}: {stderr.strip() or 'no message'}"
        )

    threading.Thread(target=watch, daemon=True).start()


def wait_until_listening(host: Node, port: int) -> None:
    """Waits until a program on `host` has bound `port`."""
    deadline = time.monotonic() + 10
    while not run(*inside(host, "ss", "-Hltun", f"sport = :{port}")):
        if time.monotonic() > deadline:
            raise SetupError(f"iperf did not listen on port {port} of {host} within 10 s")
        time.sleep(0.02)


def count_captures(host: Node) -> int:
    """Returns the number of sockets on `host` that receive packets of every protocol."""
    sockets = Path(f"/proc/{host.pid}/net/packet").read_text().splitlines()[1:]
    return sum(line.split()[3] == "0003" for line in sockets)


def stop_commands(commands: list[HostCommand]) -> None:
    """Stops the commands, once their captures have received the last packets of the run."""
    if any(count_captures(command.host) for command in commands):
        time.sleep(CAPTURE_FLUSH_S)
    for command in commands:
        command.stop()


class HostCommand:
    """A shell command of `--exec`. It prints to standard error, because the report needs standard output."""

    def __init__(self, entry: dict[str, Any], hosts: dict[str, Node], node_hosts: list[str]) -> None:
        """Starts the command. `node_hosts` has the name of each node's host."""
        self.host = hosts[entry["host"]]
        self.warnings: list[str] = []
        if node_hosts.count(entry["host"]) > 1:
            self.warnings.append(
                f"a command on {entry['host']} sees no packets or ports of the nodes there, because each of "
                "several nodes on a host has its own interface; next: give a node its own host in [placement]"
            )
        self.name = f"`{entry['command']}` on {entry['host']}"
        # As at Mininet's prompt, a word that is a host's name stands for its address.
        addresses = {name: host.IP() for name, host in hosts.items()}
        command = re.sub(r"\S+", lambda word: addresses.get(word[0], word[0]), entry["command"])
        earlier_captures = count_captures(self.host)
        self.process = subprocess.Popen(
            inside(self.host, "sh", "-c", command),
            stdin=subprocess.DEVNULL,
            stdout=sys.stderr,
            start_new_session=True,
        )
        if CAPTURE_PROGRAM.search(command):
            self.wait_for_capture(earlier_captures)

    def wait_for_capture(self, earlier_captures: int) -> None:
        """Waits until the command captures packets, so that it does not miss the first ones of the nodes."""
        deadline = time.monotonic() + CAPTURE_START_S
        while count_captures(self.host) <= earlier_captures and not self.process.poll():
            if time.monotonic() > deadline:
                self.warnings.append(f"{self.name} had not begun to capture when the nodes started")
                return
            time.sleep(0.02)

    def notes(self) -> list[str]:
        """Returns the notes for the run's report, such as that the command has failed."""
        status = self.process.poll()
        return self.warnings + ([f"{self.name} exited with status {status} during the run"] if status else [])

    def stop(self) -> None:
        """Interrupts the command as Ctrl-C would, so that it can finish its output."""
        # The shell may exit before its children, so wait for the whole process group.
        deadline = time.monotonic() + GRACE_S
        with contextlib.suppress(ProcessLookupError, ChildProcessError):
            os.killpg(self.process.pid, signal.SIGINT)
            while time.monotonic() < deadline:
                os.waitpid(-self.process.pid, os.WNOHANG)
                time.sleep(0.01)
