"""A Mininet topology for Simplex: two sites, each with one twin of the faulty replica.

Build the lab's program with `cargo build`, and then start Mininet:

    sudo mininet/prompt.py 18-byzantine/mininet/topo.py

The lab's README.md lists the commands to type at Mininet's prompt.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Byzantine(Topo):
    """Two switches. The file `peers` assigns a node to each host.

    s1 has a quorum: one twin (h1) and two correct replicas (h3, h4). s2 has the other twin (h2) and
    the third correct replica (h5).
    """

    def build(self) -> None:
        """Add the switches, hosts and links."""
        s1, s2 = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((s1, s2, s1, s1, s2), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(s1, s2)


topos = {"byzantine": Byzantine}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Byzantine.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
