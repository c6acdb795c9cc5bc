"""Three nodes at two sites, whose link can be cut.

    sudo mininet/prompt.py 15-gossip/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's handout lists commands to try.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Gossip(Topo):
    """Switch s1 has the nodes n0 (h1) and n1 (h2). Switch s2 has n2 (h3).

    The file `peers` in this directory lists the addresses of the nodes and of their clients.
    """

    def build(self) -> None:
        """Adds the switches, the hosts and the link between the sites."""
        main_site, remote_site = self.addSwitch("s1"), self.addSwitch("s2")
        for host, site in (("h1", main_site), ("h2", main_site), ("h3", remote_site)):
            self.addLink(self.addHost(host), site)
        self.addLink(main_site, remote_site)


topos = {"gossip": Gossip}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Gossip.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
