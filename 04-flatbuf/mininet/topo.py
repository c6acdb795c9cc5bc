"""A tree of three switches, with a publisher and three subscribers at its leaves.

    sudo mininet/prompt.py 04-flatbuf/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's handout lists the
commands to type at Mininet's prompt.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Flatbuf(Topo):
    """The publisher's host h1 and h2 share one switch; h3 and h4 share another."""

    def build(self) -> None:
        """Adds the root switch s1, and below it the switches s2 and s3 with two hosts each."""
        root = self.addSwitch("s1")
        for branch in (2, 3):
            switch = self.addSwitch(f"s{branch}")
            self.addLink(root, switch)
            for number in (2 * branch - 3, 2 * branch - 2):
                self.addLink(self.addHost(f"h{number}"), switch)


topos = {"flatbuf": Flatbuf}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Flatbuf.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
