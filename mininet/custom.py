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
from typing import Any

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
# How to use a script that builds its network itself at the prompt.
IMPORT_ADVICE = "convert it with `cargo course topo --import FILE`, and open the resulting network.json"
# The module name of the user's file.
MODULE = "topology"
HERE = Path(__file__).resolve().parent
# The errors of code that works in Python 2.
PYTHON_2_DIVISION = re.compile(r"'float' object cannot be interpreted|indices must be integers|type 'float'")
PYTHON_2_NAMES = re.compile(
    r"'(xrange|unicode|basestring|long|reduce|raw_input|has_key|iter(items|keys|values)|maxint|range|dict_\w+)'"
)

# The values of the file that were changed or ignored.
notes: set[str] = set()


class NoTopoError(SetupError):
    """The file offers no `Topo` class. It may be a script that builds its network itself."""


def load(path: str | None, spec: str, arguments: list[str]) -> Topo:
    """Executes the file at `path` with `arguments`, and builds the topology that `spec` names and configures.

    Without a name, the file must have only one topology. Without a file, the name is one of Mininet's own.
    """
    name, args, kwargs = splitArgs(spec)
    if path is not None and not os.path.isfile(path):
        raise SetupError(f"there is no file {path}")
    with isolated(path or "", arguments):
        names = runpy.run_path(path, run_name=MODULE) if path else {"topos": BUILT_IN}
        topo = choose(names, name)(*args, **kwargs)
    if not isinstance(topo, Topo):
        raise SetupError(f"the topology must be a `Topo`, got a `{type(topo).__name__}`")
    return topo


@contextlib.contextmanager
def isolated(path: str, arguments: list[str]) -> Iterator[None]:
    """Lets the file at `path` import its neighbors instead of our modules, and explains its exceptions."""
    files = {name: getattr(module, "__file__", None) or "" for name, module in sys.modules.items()}
    own = [name for name, file in files.items() if Path(file).parent == HERE and name != "__main__"]
    hidden = {name: sys.modules.pop(name) for name in own}
    argv, search_path = sys.argv, sys.path
    sys.argv = [path, *arguments]
    sys.path = [os.path.dirname(os.path.abspath(path)), *sys.path]
    try:
        yield
    except SetupError:
        raise
    except (Exception, SystemExit) as error:
        raise SetupError(describe(error, path)) from None
    finally:
        sys.argv, sys.path = argv, search_path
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
        raise NoTopoError(f"the file has no subclass of `Topo`; next: {IMPORT_ADVICE}")
    if not name and len(offered) == 1:
        name = next(iter(offered))
    maker: Callable[..., Any] | None = {**classes, **offered}.get(name)
    if maker is None:
        got = f", got `{name}`" if name else ""
        raise SetupError(f"--topo must name one of the topologies {', '.join(offered)}{got}")
    return maker


def place(stack: traceback.StackSummary, path: str) -> str:
    """Returns the innermost line of the file at `path` in `stack`, as the prefix of a message."""
    lines = [frame.lineno for frame in stack if frame.filename == path]
    return f"line {lines[-1]}: " if lines else ""


def describe(error: BaseException, path: str) -> str:
    """Describes an exception of the user's file, with its line and a likely remedy."""
    line = place(traceback.extract_tb(error.__traceback__), path)
    remedy = ""
    if isinstance(error, SystemExit):
        return f"{line}the file exits with `{error.code}`; next: pass the script's own arguments after `--`"
    if isinstance(error, EOFError):
        return f"{line}the file reads input; next: remove that, or use the arguments after `--` instead"
    if isinstance(error, TypeError) and PYTHON_2_DIVISION.search(str(error)):
        remedy = "; next: in Python 3, `k/2` is a float, so write `k//2`"
    elif isinstance(error, SyntaxError) or PYTHON_2_NAMES.search(str(error)):
        remedy = "; next: correct the file, or convert it to Python 3"
    elif isinstance(error, TypeError) and "argument" in str(error):
        remedy = "; next: check the arguments in --topo NAME,ARGS"
    return f"{line}{type(error).__name__}: {error}{remedy}"


def microseconds(value: object) -> int:
    """Parses a duration as tc does, for which a number without a unit is in microseconds."""
    found = re.fullmatch(r"(\d+\.?\d*|\.\d+)\s*(us|ms|s|)(ecs?)?", str(value).strip().lower())
    if not found:
        raise ValueError(f"expected one duration such as 10ms, got `{value}`")
    us = float(found[1]) * {"": 1, "us": 1, "ms": 1e3, "s": 1e6}[found[2]]
    if 0 < us < 1:
        raise ValueError(f"expected 0 or at least 1us, which is the default unit, got `{value}`")
    return round(us)


def parts_per_million(value: object) -> int:
    """Parses a percentage, with or without `%`."""
    text = re.sub("%$", "", str(value))
    if not re.fullmatch(r"\d+\.?\d*(e-\d+)?|\.\d+", text) or float(text) > 100:
        raise ValueError(f"expected a percentage from 0 to 100, got `{value}`")
    if 0 < float(text) < 1e-4:
        raise ValueError(f"expected 0% or at least 0.0001%, got `{value}`")
    return round(float(text) * 1e4)


def link_quality(first: str, second: str, options: dict[str, Any]) -> dict[str, Any]:
    """Converts the options of `addLink` to a link of the network's JSON. Refuses all other options.

    A setting that the link does not state is `None`, so that it differs from a stated 0.
    """
    name = f"{first}-{second}"
    given = {key: value for key, value in options.items() if value not in (None, "") and value is not False}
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

    bits_per_second = None
    if "bw" in given:
        bits_per_second = round(1e6 * number_at_least(0.001, given["bw"], f"bw of the link {name}", "Mbit/s"))
    queue_packets = None
    if "max_queue_size" in given:
        size = number_at_least(1, given["max_queue_size"], f"max_queue_size of the link {name}", "packets")
        queue_packets = int(size)
        if not bits_per_second:
            notes.add(f"ignoring max_queue_size of {name}, because no packet waits without bw")
            queue_packets = None
        elif queue_packets != size:
            notes.add(f"rounding the max_queue_size {size:g} down to {queue_packets}, as Mininet does")

    try:
        return {
            "ends": [first, second],
            "delay_us": microseconds(given["delay"]) if "delay" in given else None,
            "jitter_us": microseconds(given["jitter"]) if "jitter" in given else None,
            "loss_ppm": parts_per_million(given["loss"]) if "loss" in given else None,
            "bits_per_second": bits_per_second,
            "queue_packets": queue_packets,
        }
    except ValueError as error:
        raise SetupError(f"the link {name} has an invalid option: {error}") from None


def number_at_least(minimum: float, value: object, option: str, unit: str) -> float:
    """Parses the `value` of an `option` that sets a limit."""
    if not re.fullmatch(r"(\d+\.?\d*|\.\d+)(e[-+]?\d\d?)?", str(value)):
        raise SetupError(f"{option} must be a number of {unit}, got `{value}`")
    number = float(str(value))
    if number < minimum:
        raise SetupError(f"{option} must be at least {minimum}, got {value}; next: omit it to have no limit")
    return number


def is_from_mininet(cls: object) -> bool:
    """Returns whether `cls` is one of Mininet's basic classes of hosts, switches, links and interfaces."""
    is_basic = getattr(cls, "__module__", "") in ("mininet.node", "mininet.link")
    return is_basic or class_name(cls) == "LinuxBridge"


def class_name(cls: object) -> str:
    """Returns the name of a class, or of a function that is used as one."""
    if isinstance(cls, functools.partial):
        return f"partial({class_name(cls.func)}, …)"
    return str(getattr(cls, "__name__", type(cls).__name__))
