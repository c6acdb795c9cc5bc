"""A Raft cluster at two sites, with one member at the first and two at the second.

    sudo mininet/prompt.py 10-raft/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's handout lists commands to try.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Raft(Topo):
    """Switch s1 has one member (h1). Switch s2 has two members (h2, h3) and the client (h4).

    The file `members` in this directory lists the members' addresses.
    """

    def build(self) -> None:
        """Adds the switches, the hosts and the link between the sites."""
        first, second = self.addSwitch("s1"), self.addSwitch("s2")
        for number, switch in enumerate((first, second, second, second), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(first, second)


topos = {"raft": Raft}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Raft.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
