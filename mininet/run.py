#!/usr/bin/python3
"""Builds an emulated network and runs a command inside it. This implements `run --on mininet`.

    run.py COMMAND ARGUMENT…

The first line of standard input is the network, as JSON. The command connects to the Unix socket named by
SIMNET_MININET to learn the hosts of its nodes, and to request faults and counters. A later line `interrupt`
on standard input sends SIGTERM to the command, and the end of standard input stops everything.

Everything runs in private namespaces, so the kernel removes all hosts, bridges and processes when this
process exits, even after SIGKILL.
"""

from __future__ import annotations

import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from typing import Any, NoReturn

# Starters check that provided directories are unchanged, so do not write `__pycache__` here.
sys.dont_write_bytecode = True

import namespaces

INTERRUPTED = 130
signal.signal(signal.SIGINT, lambda *_: os._exit(INTERRUPTED))
namespaces.enter("the world mininet")

from mininet.net import Mininet

import cable
import counters
import traffic
from commands import SetupError
from faults import Faults
from network import build, reroute

SOCKET = f"{namespaces.PRIVATE}/simnet"


def serve(
    server: socket.socket,
    net: Mininet,
    hosts: list[dict[str, Any]],
    faults: Faults,
    commands: list[traffic.HostCommand],
) -> NoReturn:
    """Sends each client the hosts of its nodes, then answers its requests, one JSON object per line.

    `{"counters": true}` asks for the links' traffic since the client connected, and `{"notes": true}` for
    the ways in which the run differs from its experiment. Other requests are faults.
    """
    while True:
        with server.accept()[0] as connection, connection.makefile("rw") as lines:
            faults.reset()
            counts_at_start = counters.read(net)
            print(json.dumps(hosts), file=lines, flush=True)
            for line in lines:
                reply: dict[str, object] = {"done": True}
                try:
                    request = json.loads(line)
                    if "counters" in request:
                        reply["counters"] = counters.since(counts_at_start, net)
                    elif "notes" in request:
                        failures = [note for command in commands for note in command.notes()]
                        reply["notes"] = sorted(cable.notes) + failures
                    else:
                        faults.apply(request)
                except Exception as error:  # The client includes the error in its own report.
                    reply = {"error": str(error)}
                print(json.dumps(reply), file=lines, flush=True)


class Interrupts:
    """Forwards interrupts to the command.

    The exit status is 130 if an interrupt arrives before the command has started, or if it kills the command.
    """

    def __init__(self) -> None:
        self.command: subprocess.Popen[bytes] | None = None
        self.received = False
        self.error: str | None = None
        # The terminal sends Ctrl-C to the command too. Use a handler, because SIG_IGN would be inherited.
        signal.signal(signal.SIGINT, lambda *_: self.handle(signal.SIGINT))
        threading.Thread(target=self.watch_stdin, daemon=True).start()

    def handle(self, number: int) -> None:
        """Records an interrupt, and forwards it if it is SIGTERM."""
        self.received = True
        if not self.command:
            os._exit(INTERRUPTED)
        if number == signal.SIGTERM:
            self.command.send_signal(number)

    def abort(self, error: str) -> None:
        """Stops the command, because its results would be wrong, and fails with `error`."""
        self.error = self.error or error
        if not self.command:
            namespaces.fail(error)
        self.command.send_signal(signal.SIGTERM)

    def watch_stdin(self) -> NoReturn:
        """Handles `interrupt` lines, and exits when the parent process closes standard input."""
        for line in sys.stdin:
            if line.strip() == "interrupt":
                self.handle(signal.SIGTERM)
        os._exit(1)

    def run(self, argv: list[str], environment: dict[str, str]) -> int:
        """Runs the command, and returns its exit status."""
        self.command = subprocess.Popen(argv, stdin=subprocess.DEVNULL, env=environment)
        status = self.command.wait()
        if status < 0:
            return INTERRUPTED if self.received else 128 - status
        return status


def main() -> NoReturn:
    """Builds the network and runs the command in it."""
    network = json.loads(sys.stdin.readline())
    interrupts = Interrupts()
    start = time.monotonic()
    try:
        net, links = build(network, namespaces.PRIVATE)
        sizes = ", ".join(f"{kind}: {len(network[kind])}" for kind in ("hosts", "switches", "links"))
        elapsed = time.monotonic() - start
        print(f"the network is up and checked after {elapsed:.1f} s ({sizes})", file=sys.stderr, flush=True)
        by_name = {host: net[name] for host, name in net.topo.mininet_name.items()}
        traffic.start_flows(network.get("traffic", []), by_name, interrupts.abort)
    except SetupError as error:
        namespaces.fail(error)

    node_hosts = [net[net.topo.host_of_node[number]] for number in range(len(network["nodes"]))]
    hosts = [{"process": host.pid, "address": host.IP()} for host in node_hosts]
    port_of = {host.IP(): str(host.defaultIntf().link.intf2) for host in node_hosts}
    faults = Faults(links, port_of, lambda routes: reroute(net, routes))
    server = socket.socket(socket.AF_UNIX)
    server.bind(SOCKET)
    server.listen()
    entries = network.get("commands", [])
    commands = [traffic.HostCommand(entry, by_name, network["nodes"]) for entry in entries]
    threading.Thread(target=serve, args=(server, net, hosts, faults, commands), daemon=True).start()

    status = interrupts.run(sys.argv[1:], {**os.environ, "SIMNET_MININET": SOCKET})
    traffic.stop_commands(commands)
    if interrupts.error:
        namespaces.fail(interrupts.error)
    # Exiting destroys the namespaces, which cleans up faster than `net.stop()`.
    os._exit(status)


if __name__ == "__main__":
    main()
