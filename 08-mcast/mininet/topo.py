"""One source and three receivers, two of which are behind a link that can be cut.

    sudo mininet/prompt.py 08-mcast/mininet/topo.py

Build the lab's program with `cargo build` first. The handout has the commands to type.
"""

import inspect
import runpy
from pathlib import Path
from typing import Any

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.node import Host
from mininet.topo import Topo


class Member(Host):
    """A host that routes multicast addresses to its only interface."""

    def config(self, **params: Any) -> Any:
        """Configures the host, and adds the multicast route."""
        configured = super().config(**params)
        self.cmd(f"ip route add 224.0.0.0/4 dev {self.defaultIntf()}")
        return configured


class Mcast(Topo):
    """Switch s1 has the source (h1) and a receiver (h2). Switch s2 has two more receivers (h3, h4)."""

    def build(self) -> None:
        """Adds the switches, the hosts and the links."""
        near, far = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((near, near, far, far), start=1):
            self.addLink(self.addHost(f"h{number}", cls=Member), switch)
        self.addLink(near, far)


topos = {"mcast": Mcast}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Mcast.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
