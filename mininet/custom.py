"""Loads a user's `Topo` class as `mn --custom FILE --topo NAME,ARGS` does, and reads its links' options."""

from __future__ import annotations

import contextlib
import functools
import os
import re
import runpy
import sys
import traceback
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NoReturn

from mininet.net import Mininet
from mininet.topo import LinearTopo, MinimalTopo, SingleSwitchReversedTopo, SingleSwitchTopo, Topo
from mininet.topolib import TorusTopo, TreeTopo
from mininet.util import splitArgs

from commands import SetupError

# The topologies of `mn --topo`.
BUILT_IN: dict[str, Callable[..., Topo]] = {
    "minimal": MinimalTopo,
    "single": SingleSwitchTopo,
    "reversed": SingleSwitchReversedTopo,
    "linear": LinearTopo,
    "tree": TreeTopo,
    "torus": TorusTopo,
}
# The options of `addLink` that `link_quality` reads.
QUALITY_OPTIONS = {"bw", "delay", "jitter", "loss", "max_queue_size"}
# The options of `addLink` that name or address its ends.
ADDRESS_OPTIONS = {"intfName1", "intfName2", "addr1", "addr2", "params1", "params2"}
# The options of `addLink` that have no effect on packets, or only choose among equivalent rate limiters.
NEUTRAL_OPTIONS = {"node1", "node2", "port1", "port2", "key", "cls", "intf", "use_htb", "use_tbf", "use_hfsc"}
# The module name of the user's file.
MODULE = "topology"
HERE = Path(__file__).resolve().parent


def load(path: str | None, spec: str, arguments: list[str]) -> Topo:
    """Executes the file at `path` with `arguments`, and builds the topology that `spec` names and configures.

    Without a name, the file must have only one topology. Without a file, the name is one of Mininet's own.
    """
    name, args, kwargs = splitArgs(spec)
    if path is not None and not os.path.isfile(path):
        raise SetupError(f"there is no file {path}")
    try:
        with isolated(path or "", arguments):
            names = runpy.run_path(path, run_name=MODULE) if path else {"topos": BUILT_IN}
            topo = choose(names, name)(*args, **kwargs)
    except SetupError:
        raise
    except (Exception, SystemExit) as error:
        raise SetupError(describe(error, path)) from None
    if not isinstance(topo, Topo):
        raise SetupError(f"the topology must be a `Topo`, got a `{type(topo).__name__}`")
    return topo


@contextlib.contextmanager
def isolated(path: str, arguments: list[str]) -> Iterator[None]:
    """Lets the file at `path` import its neighbors instead of our modules, but not start Mininet."""

    def refuse(*_args: Any, **_kwargs: Any) -> NoReturn:
        raise SetupError('the file starts a network; next: move that under `if __name__ == "__main__":`')

    files = {name: getattr(module, "__file__", None) or "" for name, module in sys.modules.items()}
    own = [name for name, file in files.items() if Path(file).parent == HERE and name != "__main__"]
    hidden = {name: sys.modules.pop(name) for name in own}
    argv, search_path, initialize = sys.argv, sys.path, Mininet.__init__
    sys.argv = [path, *arguments]
    sys.path = [os.path.dirname(os.path.abspath(path)), *sys.path]
    Mininet.__init__ = refuse
    try:
        yield
    finally:
        sys.argv, sys.path, Mininet.__init__ = argv, search_path, initialize
        sys.modules.update(hidden)


def choose(names: dict[str, Any], name: str) -> Callable[..., Any]:
    """Returns the topology called `name`: an entry of the file's `topos`, or else one of its classes."""
    classes = {
        key: value
        for key, value in names.items()
        if isinstance(value, type) and issubclass(value, Topo) and value.__module__ == MODULE
    }
    offered = names.get("topos") or classes
    if not offered:
        raise SetupError(
            "the file has no subclass of `Topo`; next: move its `add…` calls into the `build` of one"
        )
    if not name and len(offered) == 1:
        name = next(iter(offered))
    maker: Callable[..., Any] | None = {**classes, **offered}.get(name)
    if maker is None:
        got = f", got `{name}`" if name else ""
        raise SetupError(f"--topo must name one of the topologies {', '.join(offered)}{got}")
    return maker


def describe(error: BaseException, path: str | None) -> str:
    """Describes an exception of the user's file, with its line and a likely remedy."""
    lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == path]
    place = f"line {lines[-1]}: " if lines else ""
    remedy = ""
    if isinstance(error, SystemExit):
        return f"{place}the file exits with `{error.code}`; next: pass the script's own arguments after `--`"
    if isinstance(error, SyntaxError) or "'xrange'" in str(error):
        remedy = "; next: correct the file, or convert it to Python 3"
    elif isinstance(error, TypeError) and "argument" in str(error):
        remedy = "; next: check the arguments in --topo NAME,ARGS"
    return f"{place}{type(error).__name__}: {error}{remedy}"


def microseconds(value: object) -> int:
    """Parses a duration as tc does, for which a number without a unit is in microseconds."""
    found = re.fullmatch(r"(\d+\.?\d*|\.\d+)\s*(us|ms|s|)(ecs?)?", str(value).strip().lower())
    if not found:
        raise ValueError(f"expected one duration such as 10ms, got `{value}`")
    return round(float(found[1]) * {"": 1, "us": 1, "ms": 1e3, "s": 1e6}[found[2]])


def parts_per_million(value: object) -> int:
    """Parses a percentage, with or without `%`."""
    text = re.sub("%$", "", str(value))
    if not re.fullmatch(r"\d+\.?\d*(e-\d+)?|\.\d+", text) or float(text) > 100:
        raise ValueError(f"expected a percentage from 0 to 100, got `{value}`")
    return round(float(text) * 1e4)


def link_quality(first: str, second: str, options: dict[str, Any]) -> dict[str, Any]:
    """Converts the options of `addLink` to a link of the network's JSON. Refuses all other options."""
    name = f"{first}-{second}"
    given = {key: value for key, value in options.items() if value is not None and value is not False}
    unknown = given.keys() - QUALITY_OPTIONS - ADDRESS_OPTIONS - NEUTRAL_OPTIONS
    for end in ("params1", "params2"):
        unknown |= {f"{end}[{key!r}]" for key in given.get(end, {}).keys() - {"ip", "mac"}}
    if unknown:
        raise SetupError(f"the link {name} has options that are not supported: {', '.join(sorted(unknown))}")
    for key in ("cls", "intf"):
        if key in given and not is_from_mininet(given[key]):
            raise SetupError(
                f"the link {name} has the class {class_name(given[key])}, whose code would not run"
            )

    for key, unit in (("bw", "Mbit/s"), ("max_queue_size", "packets")):
        if not re.fullmatch(r"[0-9.]+(e-?\d+)?", str(given.get(key, 0))):
            raise SetupError(f"{key} of the link {name} must be a number of {unit}, got `{given[key]}`")

    try:
        return {
            "ends": [first, second],
            "delay_us": microseconds(given.get("delay") or 0),
            "jitter_us": microseconds(given.get("jitter") or 0),
            "loss_ppm": parts_per_million(given.get("loss") or 0),
            "bits_per_second": round(1e6 * float(given.get("bw") or 0)) or None,
            "queue_packets": int(given.get("max_queue_size") or 0) or None,
        }
    except (TypeError, ValueError) as error:
        raise SetupError(f"the link {name} has an invalid option: {error}") from None


def is_from_mininet(cls: object) -> bool:
    """Returns whether `cls` is one of Mininet's basic classes of hosts, switches, links and interfaces."""
    is_basic = getattr(cls, "__module__", "") in ("mininet.node", "mininet.link")
    return is_basic or class_name(cls) == "LinuxBridge"


def class_name(cls: object) -> str:
    """Returns the name of a class, or of a function that is used as one."""
    if isinstance(cls, functools.partial):
        return f"partial({class_name(cls.func)}, …)"
    return str(getattr(cls, "__name__", type(cls).__name__))
