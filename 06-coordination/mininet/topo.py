"""A Mininet topology for the coordination service: a server and five clients at two sites.

Build the lab's program with `cargo build`, and then start Mininet:

    sudo mininet/prompt.py 06-coordination/mininet/topo.py

At Mininet's prompt, start the server and two clients of a barrier:

    h1 coordination serve -a 0.0.0.0 --in-memory &
    h2 coordination barrier -a h1 -c 2 -n ada &
    h4 coordination barrier -a h1 -c 2 -n bob
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Coordination(Topo):
    """Two switches with three hosts each.

    s1 has the server (h1) and two clients (h2, h3). s2 has the other three clients (h4, h5, h6).
    """

    def build(self) -> None:
        """Add the switches, hosts and links."""
        s1, s2 = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((s1, s1, s1, s2, s2, s2), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(s1, s2)


topos = {"coordination": Coordination}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Coordination.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
