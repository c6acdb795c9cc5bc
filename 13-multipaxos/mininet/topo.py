"""A replicated log at two sites, with one server at the first and two at the second.

    sudo mininet/prompt.py 13-multipaxos/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's handout lists commands to try.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class MultiPaxos(Topo):
    """Switch sw1 has one server (h1). Switch sw2 has two servers (h2, h3) and the clients (h4).

    The file `peers` in this directory lists the nodes' addresses.
    """

    def build(self) -> None:
        """Add the switches, the hosts and the link between the sites."""
        first, second = self.addSwitch("sw1"), self.addSwitch("sw2")
        for number, switch in enumerate((first, second, second, second), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(first, second)


topos = {"multipaxos": MultiPaxos}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(MultiPaxos.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
