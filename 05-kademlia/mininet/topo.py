"""A Mininet topology for Kademlia: 12 hosts at three sites.

The hosts can run this lab's nodes or those of the Python package. Build the lab's program with
`cargo build`, and then start Mininet:

    sudo mininet/prompt.py 05-kademlia/mininet/topo.py

Then try these commands at Mininet's prompt:

    h1 kademlia bootstrap -c --listen 0.0.0.0 &
    h2 kademlia bootstrap -i 10.0.0.1 &
    h12 kademlia set color red -i 10.0.0.2
    h7 kademlia get color -i 10.0.0.1
    link s1 s2 down
"""

import inspect
import os
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Kademlia(Topo):
    """Three switches: s1 has h1 to h4, s2 has h5 to h8, and s3 has h9 to h12.

    s2 and s3 are each linked to s1.
    """

    def build(self) -> None:
        """Add the switches, hosts and links."""
        sites = [self.addSwitch(f"s{number}") for number in (1, 2, 3)]
        for number in range(12):
            self.addLink(self.addHost(f"h{number + 1}"), sites[number // 4])
        self.addLink(sites[0], sites[1])
        self.addLink(sites[0], sites[2])


topos = {"kademlia": Kademlia}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Kademlia.build)).resolve().parents[2]
workspace = runpy.run_path(str(ROOT / "mininet/workspace.py"))
workspace["enter"]()
# The practical is a separate package, with its own target directory.
os.environ["PATH"] += os.pathsep + str(workspace["target_directory"](ROOT / "05-kademlia/libp2p") / "debug")
