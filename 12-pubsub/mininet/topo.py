"""Two sites, each with a publisher and a subscriber, joined by a link that can be cut.

    sudo mininet/prompt.py 12-pubsub/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's README has a transcript.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class PubSub(Topo):
    """Switch s1 connects pub1 (h1) and sub1 (h2). Switch s2 connects pub2 (h3), sub2 (h4) and d1 (h5).

    The file `peers` in this directory gives the nodes the same addresses.
    """

    def build(self) -> None:
        """Adds the hosts, the two switches and the link between them."""
        west, east = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((west, west, east, east, east), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(west, east)


topos = {"pubsub": PubSub}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(PubSub.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
