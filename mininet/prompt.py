#!/usr/bin/python3
"""Opens Mininet's prompt on a topology, in private namespaces, where Docker's firewall rules do not apply.

The switches are Linux bridges. Links keep their options `bw`, `delay`, `jitter` and `loss`, and with `bw`
also `max_queue_size`.
"""

from __future__ import annotations

import argparse
import sys
from typing import Any, NoReturn
from unittest import mock

# Starters check that provided directories are unchanged, so do not write `__pycache__` here.
sys.dont_write_bytecode = True

import namespaces

namespaces.enter("mininet/prompt.py", ends_on_sigterm=True)

from mininet.link import Link
from mininet.log import setLogLevel
from mininet.net import Mininet
from mininet.nodelib import LinuxBridge
from mininet.topo import Topo

import cable
import cli
import custom
import network
import workspace
from commands import SetupError, run
from topo import Experiment

# The longest name of a network device in Linux.
MAX_DEVICE_NAME_BYTES = 15


class SpanningTreeBridge(LinuxBridge):
    """A switch for a topology with loops. The spanning tree protocol blocks the redundant links."""

    def start(self, controllers: Any) -> None:
        """Creates the bridge, whose ports forward after 4 s instead of the usual 30."""
        self.stp = True
        super().start(controllers)
        self.cmd(f"ip link set {self} down; ip link set {self} up type bridge forward_delay 200")


def parse_arguments() -> tuple[argparse.Namespace, list[str]]:
    """Returns the options, and the arguments after `--`, which are for the topology's file."""
    parser = argparse.ArgumentParser(description=__doc__, epilog="Arguments after -- are passed to FILE.")
    parser.add_argument(
        "file", nargs="?", metavar="FILE", help="a Python file with a Topo class, or a network.json"
    )
    parser.add_argument(
        "--topo",
        default="",
        metavar="NAME,ARGS",
        help="a topology of FILE or, without FILE, one such as single,4",
    )
    parser.add_argument(
        "--delay", default="0ms", help="the one-way delay of each link that has none, such as 10ms"
    )
    parser.add_argument(
        "--loss", default="0%", help="the packet loss of each link that has none, such as 5%%"
    )
    end = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    options = parser.parse_args(sys.argv[1:end])
    if not options.file and not options.topo:
        parser.error("expected a FILE such as 00-sockets/mininet/topo.py, or --topo single,4")
    if not options.delay.endswith("s"):
        parser.error(f"--delay needs a unit, as in 10ms, got `{options.delay}`")
    try:
        options.delay_us = custom.microseconds(options.delay)
        options.loss_ppm = custom.parts_per_million(options.loss)
    except ValueError as error:
        parser.error(str(error))
    return options, sys.argv[end + 1 :]


def refuse_network(*_args: Any, **_kwargs: Any) -> NoReturn:
    """Replaces `Mininet(…)` while the topology's file is executed."""
    raise SetupError(f"the file starts a network; next: {custom.IMPORT_ADVICE}")


def load(options: argparse.Namespace, arguments: list[str]) -> Topo:
    """Builds the topology, with each link's settings in its option `experiment`."""
    if options.file and options.file.endswith(".json"):
        try:
            return Experiment(network=options.file)
        except (OSError, ValueError, KeyError, TypeError) as error:
            raise SetupError(f"expected a network that `cargo course topo` has written: {error!r}") from None

    with mock.patch.object(Mininet, "__init__", refuse_network):
        topo = custom.load(options.file, options.topo, arguments)
    links = topo.links(withInfo=True)
    if any("experiment" in link_options for _, _, link_options in links):
        return topo
    for first, second, link_options in links:
        check_port_names(link_options)
        link_options["experiment"] = custom.link_quality(first, second, link_options)
        link_options["cls"] = Link
        for key in (*custom.QUALITY_OPTIONS, "intf"):
            link_options.pop(key, None)
    switch = SpanningTreeBridge if has_loop(topo) else LinuxBridge
    for name in topo.switches():
        cls = topo.nodeInfo(name).get("cls")
        if cls and not custom.is_from_mininet(cls):
            raise SetupError(
                f"the switch {name} has the class {custom.class_name(cls)}; next: use plain `mn`"
            )
        topo.nodeInfo(name)["cls"] = switch
    return topo


def check_port_names(link_options: dict[str, Any]) -> None:
    """Fails if the name of one of the link's ports is too long for Linux."""
    for end in "12":
        node = link_options[f"node{end}"]
        name = link_options.get(f"intfName{end}") or f"{node}-eth{link_options[f'port{end}']}"
        if len(name.encode()) > MAX_DEVICE_NAME_BYTES:
            raise SetupError(
                f"the port {name} of {node} has a name of more than {MAX_DEVICE_NAME_BYTES} bytes, "
                "which Linux does not allow; next: shorten the name"
            )


def has_loop(topo: Topo) -> bool:
    """Returns whether the links between switches form a loop."""
    component = {switch: {switch} for switch in topo.switches()}
    for first, second in topo.links():
        if first not in component or second not in component:
            continue
        if second in component[first]:
            return True
        merged = component[first] | component[second]
        component.update(dict.fromkeys(merged, merged))
    return False


def emulate_links(net: Mininet, delay_us: int, loss_ppm: int) -> None:
    """Applies each link's settings. A link without its own delay or loss gets the given one."""
    # `LinuxBridge` attaches only the ports whose names contain its own.
    for switch in net.switches:
        for port in switch.intfList():
            if port.link and switch.name not in port.name:
                run("ip", "link", "set", "dev", port.name, "master", switch.name)

    emulated = []
    for link in net.links:
        quality = link.intf1.params.get("experiment")
        if not quality:
            continue
        # The links of an experiment, which have an index, store 0 for a value that they do not have.
        no_value = 0 if "index" in quality else None
        for key, default in (("delay_us", delay_us), ("jitter_us", 0), ("loss_ppm", loss_ppm)):
            if quality[key] == no_value:
                quality[key] = default
        if quality["jitter_us"] > quality["delay_us"]:
            name = "-".join(quality["ends"])
            raise SetupError(f"the jitter of the link {name} exceeds its delay; next: raise the delay")
        # A cable is spliced in at the second end.
        if link.intf2.node not in net.switches:
            link.intf1, link.intf2 = link.intf2, link.intf1
        emulated.append(cable.connect(link, quality, namespaces.PRIVATE))
    if cli.is_routed(net):
        # The tables must name the ports of the cables.
        cli.install_routes(net, stopped_switches=set())
    network.send_single_packets(net)
    network.wait_for_carriers()
    replace_arp_if_needed(net)
    for link in emulated:
        link.enable_loss()


def replace_arp_if_needed(net: Mininet) -> None:
    """Adds static ARP entries if the kernel could not learn all, or if ARP would need a spanning tree."""
    entries = network.arp_entries(net)
    if cli.is_routed(net) or sum(map(len, entries.values())) > network.MAX_LEARNED_ARP_ENTRIES:
        network.announce_hosts(net)
        network.fill_arp_tables(net, entries)


def print_renamed_hosts(topo: Topo) -> None:
    """Prints the experiment's name of each host that has another one at the prompt."""
    if not isinstance(topo, Experiment):
        return
    for host, name in topo.mininet_name.items():
        if name != host:
            print(f"  {name} is {host}")


def main() -> None:
    """Builds the network, and reads commands until the end of the input."""
    options, arguments = parse_arguments()
    # The private directory disappears with the namespaces, however this program ends.
    workspace.add_programs_to_path(namespaces.PRIVATE)
    try:
        topo = load(options, arguments)
        net = network.start(topo)
        emulate_links(net, options.delay_us, options.loss_ppm)
    except SetupError as error:
        print(f"error: {options.file}: {error}" if options.file else f"error: {error}", file=sys.stderr)
        sys.exit(namespaces.USAGE_ERROR)

    for note in sorted(cable.notes | custom.notes):
        print(f"warning: {note}", file=sys.stderr)
    print(
        f"hosts: {' '.join(host.name for host in net.hosts)}; type `help` for the commands, and `exit` to end"
    )
    print_renamed_hosts(topo)
    setLogLevel("output")
    cli.Prompt(net)


if __name__ == "__main__":
    main()
