"""One sender and two receivers, one of which is at another site.

    sudo mininet/prompt.py 11-channels/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's handout lists commands to try.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Channels(Topo):
    """Switch s1 has the sender (h1) and one receiver (h2). Switch s2 has the other receiver (h3).

    The file `peers` in this directory lists the nodes' addresses.
    """

    def build(self) -> None:
        """Adds the switches, the hosts and the link between the sites."""
        first, second = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((first, first, second), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(first, second)


topos = {"channels": Channels}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Channels.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
