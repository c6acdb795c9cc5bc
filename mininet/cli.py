"""Mininet's command line, with replacements for the commands that would hang or break on our networks."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import time
from typing import Any

from mininet.cli import CLI
from mininet.link import Intf
from mininet.log import error, output
from mininet.net import Mininet

import custom
import network
import routing
from commands import SetupError, inside, run

# How long iperf may take in addition to its measurement, to connect and to empty its queues.
IPERF_GRACE_S = 20
# The commands of `brctl` that only read, and take a bridge's name.
BRIDGE_QUERIES = ("show", "showmacs", "showstp")


class Prompt(CLI):
    """The prompt. A command that fails prints its error, and leaves the network running."""

    def __init__(self, net: Mininet) -> None:
        self.stopped_switches: set[str] = set()
        # The routes of each host's port that is down. Linux deletes them together with the port's state.
        self.routes_of_port: dict[str, list[str]] = {}
        net.iperf = lambda hosts=None, **options: iperf(*(hosts or (net.hosts[0], net.hosts[-1])), **options)
        refuse_link_changes()
        super().__init__(net)

    def onecmd(self, line: str) -> Any:
        """Runs one command."""
        try:
            return super().onecmd(line)
        except SetupError as failure:
            error(f"error: {failure}\n")
        except Exception as failure:  # Mininet raises `Exception` itself, and does not check all arguments.
            error(f"error: `{line.strip()}` failed with {failure!r}; next: help {line.split()[0]}\n")
        return None

    def do_link(self, line: str) -> None:
        """Bring link(s) between two nodes up or down.
        Usage: link node1 node2 [up/down]"""
        words = line.split()
        if len(words) != 3 or words[2] not in ("up", "down") or not all(end in self.mn for end in words[:2]):
            super().do_link(line)
            return

        links = self.mn[words[0]].connectionsTo(self.mn[words[1]])
        host_ports = [port for ends in links for port in ends if port.node in self.mn.hosts]
        for port in host_ports:
            if port.isUp():
                routes = run(*inside(port.node, "ip", "route", "show", "dev", port.name))
                self.routes_of_port[f"{port.node} {port}"] = routes.replace("linkdown", "").splitlines()

        super().do_link(line)
        if words[2] == "up":
            for port in host_ports:
                # The routes to the port's own subnets come first, because a gateway needs them.
                routes_to_add = self.routes_of_port.pop(f"{port.node} {port}", [])
                for route in sorted(routes_to_add, key=lambda route: " via " in route):
                    run(*inside(port.node, "ip", "route", "replace", *route.split(), "dev", port.name))
        if links and not host_ports:
            self.adapt_paths()

    def do_switch(self, line: str) -> None:
        """Stop or start a switch. Its links keep their settings.
        Usage: switch name [start/stop]"""
        words = line.split()
        names = [switch.name for switch in self.mn.switches]
        if len(words) != 2 or words[0] not in names or words[1] not in ("start", "stop"):
            raise SetupError(
                f"expected `switch NAME stop` or `switch NAME start`, with one of {' '.join(names)}"
            )

        # Mininet would create a new bridge, which bypasses the devices that delay and drop packets.
        name, action = words
        run("ip", "link", "set", "dev", name, "up" if action == "start" else "down")
        if action == "start":
            self.stopped_switches.discard(name)
        else:
            self.stopped_switches.add(name)
        self.adapt_paths()

    def adapt_paths(self) -> None:
        """Routes around the links and switches that are down, or says how long the spanning tree needs."""
        if is_routed(self.mn):
            install_routes(self.mn, self.stopped_switches)
        elif any(switch.stp for switch in self.mn.switches):
            output("the spanning tree can lose packets for 30 s while it adapts; next: sh sleep 30\n")

    def do_wait(self, _line: str) -> None:
        """Wait until all switches have connected to a controller. These switches need none."""
        output("the switches are Linux bridges, which need no controller\n")

    def do_dpctl(self, line: str) -> None:
        """Run a query of brctl on all switches, which are Linux bridges and have no flow tables.
        Usage: dpctl [show/showmacs/showstp]"""
        query = line.strip()
        if query not in BRIDGE_QUERIES:
            raise SetupError(
                "the switches are Linux bridges, which have no flow tables; next: `dpctl show`, "
                "`dpctl showmacs` or `dpctl showstp`, or use plain `mn` for Open vSwitch"
            )
        for switch in self.mn.switches:
            output(f"*** {switch}\n{run('brctl', query, switch.name)}")

    def do_source(self, line: str) -> None:
        """Read commands from an input file.
        Usage: source <file>"""
        try:
            with open(line.strip()) as file:
                lines = file.read().splitlines()
        except OSError as failure:
            raise SetupError(f"cannot read the file `{line.strip()}`: {failure.strerror}") from None
        for command in lines:
            if not command.lstrip().startswith("#"):
                self.onecmd(command)

    def do_xterm(self, line: str, term: str = "xterm") -> None:
        """Spawn xterm(s) for the given node(s).
        Usage: xterm node1 node2 ..."""
        require_display()
        require_program("xterm", "xterm")
        super().do_xterm(line, term)

    def do_gterm(self, _line: str) -> None:
        """Not available, because gnome-terminal starts its shells outside the network. Use xterm."""
        raise SetupError("gnome-terminal would start its shell outside this network; next: xterm NODE")

    def do_x(self, line: str) -> None:
        """Start an X11 client on the given node.
        Usage: x node cmd [args]"""
        words = line.split()
        if len(words) < 2 or words[0] not in self.mn:
            raise SetupError("expected a node and a program, as in `x h1 wireshark`; `nodes` lists the nodes")
        require_display()
        super().do_x(line)


def refuse_link_changes() -> None:
    """Makes `Intf.config` fail for the options of a link, which it would silently ignore."""
    config = Intf.config

    def checked_config(intf: Intf, *arguments: Any, **options: Any) -> Any:
        for option in custom.QUALITY_OPTIONS:
            if option in options:
                raise SetupError(
                    f"cannot change `{option}` of a link while the network runs; "
                    "next: set it in the topology's file, and start the prompt again"
                )
        return config(intf, *arguments, **options)

    Intf.config = checked_config


def require_display() -> None:
    """Fails unless a program in the network's namespaces can open a window."""
    # A display on a TCP port, such as that of `ssh -X`, is outside the private network.
    if not os.environ.get("DISPLAY", "").startswith((":", "unix:")):
        raise SetupError(
            "a window needs a local X display, such as DISPLAY=:0; "
            "next: type `h1 COMMAND`, or run it in the background, as in `h1 ping h2 >ping.txt &`"
        )
    require_program("xhost", "x11-xserver-utils")


def require_program(program: str, package: str) -> None:
    """Fails unless `program` is installed."""
    if not shutil.which(program):
        raise SetupError(
            f"this command needs {program}; next, in another terminal: sudo apt-get install {package}"
        )


def is_routed(net: Mininet) -> bool:
    """Returns whether the network is an experiment's and has loops."""
    return "routes" in getattr(net.topo, "network", {})


def install_routes(net: Mininet, stopped_switches: set[str]) -> None:
    """Makes each switch forward along the shortest paths over the links and switches that are up."""
    down = set()
    for link in net.links:
        quality = link.intf1.params.get("experiment")
        if quality and (not link.intf2.isUp() or stopped_switches.intersection(quality["ends"])):
            down.add(quality["index"])
    network.reroute(net, routing.routes(net.topo.network, down))


def iperf(
    client: Any,
    server: Any,
    l4Type: str = "TCP",
    udpBw: str = "10M",
    fmt: str | None = None,
    seconds: float = 5,
    port: int = 5001,
) -> list[str]:
    """Measures the bandwidth, with the options and results of `Mininet.iperf`.

    That method waits forever for a second report of the server, which iperf 2.1 does not print.
    """
    require_program("iperf", "iperf")
    if client is server or not (client.inNamespace and server.inNamespace):
        raise SetupError("iperf needs two different hosts, as in `iperf h1 h2`")
    is_udp = l4Type == "UDP"
    common = ["iperf", "-p", str(port), *(["-u"] if is_udp else []), *(["-f", fmt] if fmt else [])]
    sending = [*common, "-c", server.IP(), "-t", str(seconds), *(["-b", udpBw] if is_udp else [])]
    if is_listening(server, is_udp, port):
        raise SetupError(
            f"a program on {server} already uses port {port}; next: {client} {' '.join(sending)}"
        )
    output(f"*** Iperf: testing {l4Type} bandwidth between {client} and {server}\n")

    options: dict[str, Any] = {
        "stdin": subprocess.DEVNULL,
        "stdout": subprocess.PIPE,
        "stderr": subprocess.STDOUT,
    }
    receiver = subprocess.Popen(inside(server, *common, "-s"), text=True, **options)
    try:
        while receiver.poll() is None and not is_listening(server, is_udp, port):
            time.sleep(0.02)
        sender = subprocess.run(
            inside(client, *sending), text=True, timeout=seconds + IPERF_GRACE_S, **options
        )
        sent = bandwidth(client, sender.stdout)
        received = bandwidth(server, read_report(receiver))
    except subprocess.TimeoutExpired:
        raise SetupError(f"iperf did not finish; next: {client} ping -c 3 {server}") from None
    finally:
        receiver.kill()
        receiver.communicate()

    results = [udpBw, received, sent] if is_udp else [received, sent]
    output(f"*** Results: {results}\n")
    return results


def is_listening(host: Any, is_udp: bool, port: int) -> bool:
    """Returns whether a program on `host` listens on `port`."""
    return bool(run(*inside(host, "ss", "-Hln", "--udp" if is_udp else "--tcp", f"sport = :{port}")).strip())


def read_report(server: subprocess.Popen[str]) -> str:
    """Returns the output of an iperf server up to its first result, which follows the last byte of data."""
    deadline = time.monotonic() + IPERF_GRACE_S
    while True:
        try:
            return server.communicate(timeout=0.1)[0]
        except subprocess.TimeoutExpired as running:
            text: str = (running.stdout or b"").decode()
            if "/sec" in text:
                return text
            if time.monotonic() > deadline:
                raise


def bandwidth(host: Any, report: str) -> str:
    """Returns the first bandwidth in the `report` of iperf on `host`, such as `9.6 Mbits/sec`."""
    found = re.search(r"[0-9.]+ \w+/sec", report)
    if not found or "connect failed" in report:
        raise SetupError(f"iperf failed on {host}:\n{report.strip()}")
    return found[0]
