"""A Mininet topology for lab 00: a server with a nearby client and a distant one.

Build the lab's program with `cargo build`, and then start Mininet:

    sudo mininet/prompt.py 00-sockets/mininet/topo.py

The lab's handout lists the commands to type at Mininet's prompt.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Sockets(Topo):
    """Two switches: s1 has the server (h1) and a client (h2), and s2 has another client (h3)."""

    def build(self) -> None:
        """Add the switches, hosts and links."""
        near, far = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((near, near, far), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(near, far)


topos = {"sockets": Sockets}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Sockets.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
