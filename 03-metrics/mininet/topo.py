"""A Mininet topology with a publisher, a nearby subscriber and a distant one.

    sudo mininet/prompt.py 03-metrics/mininet/topo.py

Build the lab's program with `cargo build` first. The lab's handout lists the
commands to enter at Mininet's prompt.
"""

import inspect
import runpy
from pathlib import Path

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Metrics(Topo):
    """Three switches in a line. The publisher h1 and h2 are on the first, and h3 is on the last."""

    def build(self) -> None:
        """Adds the switches, hosts and links."""
        near, middle, far = (self.addSwitch(f"s{number}") for number in (1, 2, 3))
        for number, switch in enumerate((near, near, far), start=1):
            self.addLink(self.addHost(f"h{number}"), switch)
        self.addLink(near, middle)
        self.addLink(middle, far)


topos = {"metrics": Metrics}

# Let Mininet's prompt find the labs' programs and files. `mn --custom` does not set `__file__`.
ROOT = Path(inspect.getfile(Metrics.build)).resolve().parents[2]
runpy.run_path(str(ROOT / "mininet/workspace.py"))["enter"]()
