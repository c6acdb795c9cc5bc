#!/usr/bin/python3
"""Runs the built program of lab 05's practical on emulated laptops. It needs iproute2 and iptables."""

import runpy
import shlex
import unittest

from by_hand import ROOT
from laptop_network import enter_private_namespaces
from laptops import Case

TARGET = runpy.run_path(str(ROOT / "mininet/workspace.py"))["target_directory"](ROOT / "05-kademlia/libp2p")
PROGRAM = shlex.quote(str(TARGET / "debug/kademlia-libp2p"))


class Practical(Case):
    def test_nodes_join_by_name(self) -> None:
        self.start("alpha", f"{PROGRAM} bootstrap -n 2 --listen alpha").expect("bound to 0.0.0.0:8468")
        self.start("beta", f"{PROGRAM} bootstrap -n 2 --listen beta -i alpha").expect("bound to 0.0.0.0:")

        self.start("delta", f"{PROGRAM} set color red -i alpha").expect("stored by 4 nodes")
        self.start("guest", f"{PROGRAM} get color -i alpha").expect("red\r")

    def test_loopback_is_explained(self) -> None:
        self.start("alpha", f"{PROGRAM} bootstrap -n 1 --listen localhost").expect("bound to 127.0.0.1:8468")

        self.start("beta", f"{PROGRAM} get color -i alpha").expect("only on loopback: give its --listen")
        self.start("beta", f"{PROGRAM} bootstrap -i alpha").expect("warning: 127.0.0.1", "give its --listen")


if __name__ == "__main__":
    enter_private_namespaces()
    unittest.main()
