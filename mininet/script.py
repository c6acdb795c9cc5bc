"""Reads the network of a script that builds it with `net.addHost` and `net.addLink`, without creating it.

The script uses Mininet's real classes, but the methods that would act on this machine are replaced. Its nodes
and links are therefore plain objects, which can be read when it is about to start the network.

The replacements are permanent, and the script never continues past that point, not even in a `finally` block.
This module is therefore only for a process that exits after one import.
"""

from __future__ import annotations

import functools
import os
import runpy
import signal
import site
import sys
import time
import traceback
from collections.abc import Callable
from typing import Any, NoReturn

import mininet.clean
import mininet.net
import mininet.node
import mininet.util
from mininet.cli import CLI
from mininet.link import Intf, Link, TCIntf
from mininet.net import Mininet
from mininet.node import Controller, CPULimitedHost, Host, Node, OVSSwitch, RemoteController, Switch
from mininet.topo import Topo

import custom
from commands import SetupError

# The time after which a script that has not started its network is refused.
TIMEOUT_SECONDS = 60
# The audit events with which Python starts a process, and the position of the command among their arguments.
PROCESS_EVENTS = {"subprocess.Popen": 1, "os.system": 0, "os.exec": 1, "os.posix_spawn": 1}
# The directories of Python's own modules and of the installed packages.
LIBRARIES = (os.path.dirname(os.__file__), *site.getsitepackages(), site.getusersitepackages())
# The functions that only prepare or inspect the machine, or wait for it. They do nothing.
SKIPPED = [
    (Mininet, ["init", "staticArp", "startTerms"]),
    (Node, ["checkSetup", "mountPrivateDirs"]),
    (Controller, ["checkListening", "start"]),
    (RemoteController, ["checkListening"]),
    (Link, ["makeIntfPair"]),
    (mininet.node, ["pathCheck"]),
    (mininet.util, ["fixLimits"]),
    (mininet.clean, ["cleanup"]),
    (mininet.clean.Cleanup, ["cleanup"]),
    (time, ["sleep"]),
]
# The methods whose commands configure only what an experiment replaces or refuses. They run, but their
# commands do not.
WITHOUT_COMMANDS = [
    (Mininet, ["addNAT"]),
    (Node, ["config", "setARP", "setDefaultRoute", "setHostRoute"]),
    (Intf, ["setIP", "setMAC"]),
]


class Recorder:
    """Collects the nodes that the file at `path` creates.

    It calls `finish` when the file starts its network, and `refuse` when the file does something that cannot
    be imported. Both must end the process, because the file could catch an exception.
    """

    def __init__(
        self, path: str, finish: Callable[[Topo], NoReturn], refuse: Callable[[str], NoReturn]
    ) -> None:
        self.path = path
        self.finish = finish
        self.refuse = refuse
        self.nodes: list[Node] = []
        self.is_built = False
        self.skips_commands = False
        self.modules_before = set(sys.modules)
        self.directory_before = os.getcwd()

    def install(self) -> None:
        """Replaces everything with which the file could create a network, run a command or wait forever."""
        for owner, names in SKIPPED:
            for name in names:
                setattr(owner, name, lambda *_args, **_kwargs: None)
        for owner, names in WITHOUT_COMMANDS:
            for name in names:
                setattr(owner, name, self.without_commands(getattr(owner, name)))
        # These answer Mininet's and the script's questions about the machine.
        mininet.net.numCores = lambda: 1
        Controller.isAvailable = mininet.node.OVSController.isAvailable = lambda *_: True
        os.getuid = os.geteuid = lambda: 0
        # The `config` of a subclass may change the machine: that of `NAT` edits a file in /etc.
        Node.configDefault = lambda node, **options: Node.config(node, **{**node.params, **options})
        CPULimitedHost.__init__ = Host.__init__
        CPULimitedHost.setCPUs = CPULimitedHost.setCPUFrac = note_cpu_limit

        build = Mininet.build
        Mininet.build = lambda net: self.build(net, build)
        Mininet.start = Mininet.stop = lambda net: self.start(net)
        CLI.__init__ = lambda *_args, **_kwargs: self.stop_script()
        for cls in with_subclasses(Switch):
            cls.start = lambda *_args, **_kwargs: self.start_switch()
        Node.startShell = lambda node: self.nodes.append(node)
        Node.cmd = Node.sendCmd = Node.popen = lambda _node, *words, **_: self.run_on_node(words)
        Intf.config = TCIntf.config = lambda intf, **_: self.configure(intf)

        sys.addaudithook(self.audit)
        signal.signal(signal.SIGALRM, self.time_out)
        signal.alarm(TIMEOUT_SECONDS)

    def run_as_program(self, arguments: list[str]) -> Topo:
        """Executes the file again, as `python3 FILE` does. Returns its network if it never starts that."""
        os.chdir(self.directory_before)
        self.nodes.clear()
        self.is_built = False
        # The file's own modules may have created some of those nodes, so they must be executed again too.
        for name in sys.modules.keys() - self.modules_before:
            file = getattr(sys.modules[name], "__file__", None)
            if file and not file.startswith(LIBRARIES):
                del sys.modules[name]

        with custom.isolated(self.path, arguments):
            runpy.run_path(self.path, run_name="__main__")
        if not self.nodes:
            raise SetupError(
                "the file has no subclass of `Topo`, and builds no network when it runs; "
                "next: call the function that builds the network at the end of the file"
            )
        return topology(self.nodes)

    def without_commands(self, method: Callable[..., Any]) -> Callable[..., Any]:
        """Returns `method`, changed so that the commands that it gives to nodes are skipped."""

        @functools.wraps(method)
        def changed(*args: Any, **kwargs: Any) -> Any:
            previous = self.skips_commands
            self.skips_commands = True
            try:
                return method(*args, **kwargs)
            finally:
                self.skips_commands = previous

        return changed

    def build(self, net: Mininet, original: Callable[[Mininet], None]) -> None:
        """Replaces `net.build()`, after which a script may still add nodes and links."""
        original(net)
        self.is_built = True

    def start(self, net: Mininet) -> NoReturn:
        """Replaces `net.start()`."""
        if not net.built:
            net.build()
        self.stop_script()

    def start_switch(self) -> None:
        """Replaces `switch.start(…)`, which MiniEdit's scripts call instead of `net.start()`."""
        if self.is_built:
            self.stop_script()

    def stop_script(self) -> NoReturn:
        """Ends the import with the network as it is now."""
        custom.notes.add(f"{self.place()}the script starts its network here, so the rest of it is ignored")
        try:
            topo = topology(self.nodes)
        except SetupError as error:
            self.refuse(str(error))
        self.finish(topo)

    def configure(self, intf: Intf) -> None:
        """Replaces `intf.config(…)`, which is allowed only while `addLink` creates the interface."""
        if intf.link is None and intf.name != "lo":
            self.refuse(f"{self.place()}the interface {intf.name} belongs to no link; next: remove it")
        if hasattr(intf.link, "intf2"):
            self.refuse(
                f"{self.place()}the script reconfigures {intf.name}; next: pass the settings to `addLink`"
            )

    def run_on_node(self, words: tuple[Any, ...]) -> str:
        """Replaces `node.cmd(…)` and the like."""
        if not self.skips_commands:
            self.refuse_command(words)
        return ""

    def audit(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Refuses a new process, unless a library starts it while it is being imported."""
        if event not in PROCESS_EVENTS:
            return
        modules = [frame.filename for frame in traceback.extract_stack() if frame.name == "<module>"]
        if not modules or modules[-1] == str(self.path) or not modules[-1].startswith(LIBRARIES):
            self.refuse_command(arguments[PROCESS_EVENTS[event]])

    def refuse_command(self, command: Any) -> NoReturn:
        """Refuses a command. Skipping it could give a different network than the script's."""
        self.refuse(
            f"{self.place()}an import runs no commands, and cannot tell how `{command_text(command)}` would "
            "affect the network; next: remove that line, or move it below the start of the network"
        )

    def time_out(self, *_: object) -> NoReturn:
        """Refuses a file that is still running after `TIMEOUT_SECONDS`."""
        self.refuse(
            f"{self.place()}the file has not built its network after {TIMEOUT_SECONDS} s; "
            "next: remove what it waits for, or move that below the start of the network"
        )

    def place(self) -> str:
        """Returns the line that the file is executing, as the prefix of a message."""
        return custom.place(traceback.extract_stack(), self.path)


def note_cpu_limit(host: Node, *_args: Any, **_kwargs: Any) -> None:
    """Replaces the methods that limit the CPU of `host`, and keeps the fact among its options."""
    host.params["cpu"] = True


def with_subclasses(cls: type[Any]) -> list[type[Any]]:
    """Returns `cls` and all the classes that inherit from it."""
    return [cls, *(found for child in cls.__subclasses__() for found in with_subclasses(child))]


def command_text(command: Any) -> str:
    """Formats a command that is given as text or as a list of words."""
    if isinstance(command, (list, tuple)):
        return " ".join(map(command_text, command))
    return os.fsdecode(command) if isinstance(command, bytes) else str(command)


def topology(nodes: list[Node]) -> Topo:
    """Returns `nodes` and their links as a `Topo`, with the options that the script gave them."""
    topo = Topo()
    for node in nodes:
        if isinstance(node, Controller) and not node.intfs:
            custom.notes.add(f"ignoring the controller {node.name}")
        elif node.name in topo.nodes(sort=False):
            raise SetupError(f"the script creates two nodes named {node.name}; next: rename or remove one")
        else:
            topo.addNode(node.name, **node_options(node))

    for node in nodes:
        for intf in node.intfList():
            if intf.link and intf is intf.link.intf1:
                topo.addLink(node.name, intf.link.intf2.node.name, **link_options(intf.link))
    return topo


def node_options(node: Node) -> dict[str, Any]:
    """Returns the options with which a `Topo` would describe `node`."""
    options = {**node.params, "isSwitch": isinstance(node, Switch)}
    if type(node) not in (Host, OVSSwitch):
        options["cls"] = type(node)
    return options


def link_options(link: Link) -> dict[str, Any]:
    """Returns the options with which a `Topo` would describe `link`."""
    name = f"{link.intf1.node}-{link.intf2.node}"
    options: dict[str, Any] = {"cls": type(link), "intf": type(link.intf1)}
    for end, intf in (("params1", link.intf1), ("params2", link.intf2)):
        if not custom.is_from_mininet(type(intf)):
            options["intf"] = type(intf)
        for key, value in intf.params.items():
            if key in custom.QUALITY_OPTIONS and value and not isinstance(intf, TCIntf):
                raise SetupError(
                    f"Mininet ignores `{key}` of the link {name}, which is not a `TCLink`; "
                    "next: pass `link=TCLink` to `Mininet`, or remove the option"
                )
            if link.intf1.params.get(key) == link.intf2.params.get(key):
                options[key] = value
            else:
                options.setdefault(end, {})[key] = value
    return options
