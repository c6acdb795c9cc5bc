#!/usr/bin/python3
"""Converts a Mininet script or `Topo` class into a `[topology]`, for `cargo course topo --import`.

    convert.py FILE NAME,ARGS [ARGUMENT…]

It prints JSON with the table under `topology`, and the new names of hosts under `renamed_hosts`. Whatever
would change the network's behavior is refused by name. Renamed nodes and ignored settings, such as
addresses, are reported on standard error.
"""

from __future__ import annotations

import json
import os
import re
import signal
import sys
from typing import Any, NoReturn

# Starters check that provided directories are unchanged, so do not write `__pycache__` here.
sys.dont_write_bytecode = True

import namespaces

namespaces.require_mininet("importing a Python topology")

from mininet.topo import Topo

import custom
import script
import workspace
from commands import SetupError

# The options of hosts and switches that an experiment replaces with its own choice, by what they set.
IGNORED_OPTIONS = {
    "addresses": {"ip", "mac", "defaultRoute"},
    "CPU limits": {"cpu", "cores", "sched"},
    "switch settings": {"dpid", "protocols", "failMode", "stp", "listenPort", "datapath", "inband", "prio"},
}


def is_switch_name(name: str) -> bool:
    """Returns whether an experiment takes `name` for a switch."""
    return re.fullmatch(r"s\d+", name, re.ASCII) is not None


def unused(pattern: str, taken: set[str]) -> str:
    """Returns `pattern` with the lowest number that gives a new name, and adds that name to `taken`."""
    number = 1
    while pattern.format(number) in taken:
        number += 1
    taken.add(pattern.format(number))
    return pattern.format(number)


def experiment_names(topo: Topo) -> dict[str, str]:
    """Returns each node's name in the experiment, where exactly the switches are named `s1`, `s2`, …."""
    taken = set(topo.nodes())
    names = {}
    for name in topo.switches():
        names[name] = name if is_switch_name(name) else unused("s{}", taken)
    for name in topo.hosts():
        is_valid = re.fullmatch(r"[^\W_][\w.]*", name) and not is_switch_name(name)
        names[name] = name if is_valid else unused("h{}", taken)
    return names


def is_replaceable(cls: object) -> bool:
    """Returns whether `cls` is one of Mininet's own classes of hosts and switches."""
    return custom.is_from_mininet(cls) and not re.search("Controller|NOX|Ryu", custom.class_name(cls))


def check_nodes(topo: Topo, notes: list[str]) -> None:
    """Refuses the nodes that an experiment cannot represent, and adds the ignored options to `notes`."""
    if not topo.hosts():
        raise SetupError("the topology has no host; next: add hosts with `addHost`, in a class's `build`")
    ends = [end for link in topo.links() for end in link]
    for name in topo.nodes():
        options = topo.nodeInfo(name)
        if options.get("cls") and not is_replaceable(options["cls"]):
            raise SetupError(
                f"{name} has the class {custom.class_name(options['cls'])}, whose code would not run"
            )
        unknown = options.keys() - {"cls", "isSwitch"} - set().union(*IGNORED_OPTIONS.values())
        if unknown:
            raise SetupError(f"{name} has options that are not supported: {', '.join(sorted(unknown))}")
        if name not in ends:
            raise SetupError(f"{name} has no link")
        if not topo.isSwitch(name) and ends.count(name) > 1:
            raise SetupError(
                f"the host {name} has {ends.count(name)} links, but only a switch may have several"
            )

    for what, keys in IGNORED_OPTIONS.items():
        nodes = [name for name in topo.nodes() if topo.nodeInfo(name).keys() & keys]
        if nodes:
            notes.append(f"ignoring the {what} of {', '.join(nodes)}")
    with_class = [name for name in topo.nodes() if topo.nodeInfo(name).get("cls")]
    if with_class:
        notes.append(f"ignoring the classes of {', '.join(with_class)}")


def link_entry(name: str, quality: dict[str, Any]) -> dict[str, str]:
    """Returns the entry of `topology.links` for a link."""
    entry = {"link": name}
    for key in ("delay", "jitter"):
        us = quality[f"{key}_us"]
        if us is not None:
            entry[key] = f"{us}us" if us % 1000 else f"{us // 1000}ms"
    if quality["loss_ppm"] is not None:
        entry["loss"] = f"{quality['loss_ppm'] / 1e4:.4f}".rstrip("0").rstrip(".") + "%"
    if quality["bits_per_second"]:
        entry["rate"] = f"{quality['bits_per_second'] / 1e6:.6f}".rstrip("0").rstrip(".") + "mbit"
    return entry


def convert(topo: Topo, notes: list[str]) -> dict[str, Any]:
    """Returns the `[topology]` table and the renamed hosts. Adds what the user should know to `notes`."""
    check_nodes(topo, notes)
    names = experiment_names(topo)
    renamed = [f"{old} to {new}" for old, new in names.items() if old != new]
    if renamed:
        notes.append(f"renaming {', '.join(renamed)}")

    links, queues = [], {}
    pairs: set[frozenset[str]] = set()
    addressed = []
    for first, second, options in topo.links(sort=True, withInfo=True):
        if frozenset((first, second)) in pairs:
            raise SetupError(f"{first} and {second} have parallel links")
        pairs.add(frozenset((first, second)))
        if not (topo.isSwitch(first) or topo.isSwitch(second)):
            raise SetupError(f"the link {first}-{second} connects two hosts; next: put a switch between them")

        quality = custom.link_quality(first, second, options)
        name = f"{names[first]}-{names[second]}"
        links.append(link_entry(name, quality))
        if options.keys() & custom.ADDRESS_OPTIONS:
            addressed.append(name)
        if quality["queue_packets"]:
            queues[name] = quality["queue_packets"]

    if addressed:
        notes.append(f"ignoring the addresses and interface names of the links {', '.join(addressed)}")
    table = {"kind": "custom", "routing": "hops", "links": links}
    return {
        "topology": {**table, "queues": queues} if queues else table,
        "renamed_hosts": {host: names[host] for host in topo.hosts() if names[host] != host},
    }


class Import:
    """The import of the file at `path`. It can end at any point of the file's execution."""

    def __init__(self, path: str, spec: str) -> None:
        self.path = path
        self.spec = spec
        # Whatever the file prints goes to standard error.
        self.output = os.fdopen(os.dup(sys.stdout.fileno()), "w")
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())

    def run(self, arguments: list[str]) -> NoReturn:
        """Imports the file's `Topo` class, or else the network that it builds as a program."""
        recorder = script.Recorder(self.path, self.finish_script, self.refuse)
        recorder.install()
        try:
            try:
                self.finish(custom.load(self.path, self.spec, arguments))
            except custom.NoTopoError:
                self.finish_script(recorder.run_as_program(arguments))
        except SetupError as error:
            self.refuse(str(error))

    def finish_script(self, topo: Topo) -> NoReturn:
        """Like `finish`, for a network that the file has built itself."""
        if self.spec:
            self.refuse(
                f"the file builds its network itself, so --topo {self.spec} has no effect; next: omit it, "
                'or define a `Topo` class and call `Mininet` only under `if __name__ == "__main__":`'
            )
        self.finish(topo)

    def finish(self, topo: Topo) -> NoReturn:
        """Prints the table for `topo`, and exits without running the file's exit handlers."""
        signal.alarm(0)
        notes: list[str] = []
        try:
            table = convert(topo, notes)
        except SetupError as error:
            self.refuse(str(error))

        sys.stdout.flush()
        for note in [*notes, *sorted(custom.notes)]:
            print(note, file=sys.stderr, flush=True)
        with self.output:
            json.dump(table, self.output)
        os._exit(0)

    def refuse(self, reason: str) -> NoReturn:
        """Prints an error, and exits without running the file's exit handlers."""
        sys.stdout.flush()
        namespaces.fail(f"{self.path}: {reason}")


def main() -> None:
    """Prints the table for the file on the command line."""
    if len(sys.argv) < 3:
        namespaces.fail("usage: convert.py FILE NAME,ARGS [ARGUMENT…]")
    path, spec, *arguments = sys.argv[1:]
    workspace.omit_programs()
    Import(path, spec).run(arguments)


if __name__ == "__main__":
    main()
