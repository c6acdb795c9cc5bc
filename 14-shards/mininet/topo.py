"""A sharded store at three sites, each of which has one member of every group.

    sudo mininet/prompt.py 14-shards/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's README lists commands to try.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Shards(Topo):
    """Hosts h1, h2 and h3 have a switch each. Those are linked to s4, which has the gateway's host (h4).

    The file `nodes` in this directory lists the addresses of the directory, 2 groups and the gateway.
    """

    def build(self) -> None:
        """Adds the switches, the hosts and the links between the sites."""
        switches = [self.addSwitch(f"s{number}") for number in range(1, 5)]
        for number, switch in enumerate(switches, start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        for switch in switches[:-1]:
            self.addLink(switch, switches[-1])


topos = {"shards": Shards}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Shards.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
