"""A dumbbell: the topology of the bufferbloat study in docs/experiments/bufferbloat.md.

    sudo mininet/prompt.py 03-metrics/mininet/dumbbell.py
"""

if __name__ == "__main__":
    raise SystemExit(f"This file only defines a topology. Use it from the workspace root.\n\n{__doc__}")

from mininet.topo import Topo


class Dumbbell(Topo):
    """h1 and h2 are on switch s1, and h3 and h4 on s2. A slow link connects the switches."""

    def build(self, queue: int = 100) -> None:
        """Adds the nodes and links. At most `queue` packets can wait for the slow link."""
        left, right = self.addSwitch("s1"), self.addSwitch("s2")
        for name, switch in (("h1", left), ("h2", left), ("h3", right), ("h4", right)):
            self.addLink(self.addHost(name), switch)
        self.addLink(left, right, bw=10, delay="10ms", max_queue_size=queue)
