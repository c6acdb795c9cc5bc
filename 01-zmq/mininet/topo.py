"""A Mininet topology for lab 01: publishers and subscribers, with a proxy between them.

Build the lab's program with `cargo build`, and then start Mininet:

    sudo mininet/prompt.py 01-zmq/mininet/topo.py

The lab's handout lists the commands to type at Mininet's prompt.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Zmq(Topo):
    """Three switches in a line.

    s1 has the publishers or clients (h1, h2), s2 has the proxy or broker (h3), and s3 has the
    subscribers or servers (h4, h5).
    """

    def build(self) -> None:
        """Add the switches, hosts and links."""
        left, middle, right = (self.addSwitch(f"s{number}") for number in (1, 2, 3))
        for number, switch in enumerate((left, left, middle, right, right), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(left, middle)
        self.addLink(middle, right)


topos = {"zmq": Zmq}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Zmq.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
