"""A Mininet topology for VSR: the first primary is alone at one of two sites.

Build the lab's program with `cargo build`, and then start Mininet:

    sudo mininet/prompt.py 09-vsr/mininet/topo.py

The lab's handout lists the commands to type at Mininet's prompt.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Vsr(Topo):
    """Switch s1 has the first primary (h1); s2 has the backups (h2, h3) and the client (h4)."""

    def build(self) -> None:
        """Add the switches, hosts and links."""
        s1, s2 = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((s1, s2, s2, s2), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(s1, s2)


topos = {"vsr": Vsr}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Vsr.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
