#!/usr/bin/python3
"""Measures the bytes that leave a publisher's host, for multicast and for lab 01's TCP publisher.

    sudo unshare -nmpf --kill-child --mount-proc /usr/bin/python3 08-mcast/mininet/links.py 1 10 50

Build the programs of labs 01 and 08 with `cargo build --release` first. Each argument is a number of
subscribers. `mcast links` computes the same comparison in the simulation.
"""

from __future__ import annotations

import glob
import runpy
import shutil
import subprocess
import sys
import time
from pathlib import Path

from mininet.log import setLogLevel
from mininet.net import Mininet
from mininet.node import Host
from mininet.nodelib import LinuxBridge
from mininet.topolib import TreeTopo

MESSAGES = 2000
GROUP = "239.192.1.1:5555"
ROOT = Path(__file__).resolve().parents[2]


def bytes_sent(host: Host) -> int:
    """Returns the number of bytes that the host's interface has transmitted."""
    output = host.cmd(f'ip -s link show {host.defaultIntf()} | awk "/TX:/ {{ getline; print \\$1 }}"')
    return int(output.split()[-1])


def measure(publisher: Host, publish: str, subscribers: list[tuple[Host, str]]) -> int:
    """Runs each host's command until all subscribers have exited, and returns the publisher's bytes sent."""
    before = bytes_sent(publisher)
    running = [
        host.popen(command, shell=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        for host, command in subscribers
    ]
    source = publisher.popen(publish, shell=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    for program in running:
        _, stderr = program.communicate(timeout=120)
        if program.returncode:
            sys.exit(f"a subscriber exited with status {program.returncode}: {stderr.decode()}")
    used = bytes_sent(publisher) - before
    source.kill()
    source.wait()
    return used


def mcast(command: str, host: Host) -> str:
    """Returns the shell command that runs `mcast publish` or `mcast subscribe` on a host."""
    return f'exec mcast {command} "epgm://{host.IP()};{GROUP}" --messages {MESSAGES} --rate 10000'


def main() -> None:
    """Prints one row per number of subscribers."""
    runpy.run_path(str(ROOT / "mininet/workspace.py"))["add_programs_to_path"]()
    for program, lab in (("mcast", "08"), ("zmq", "01")):
        if not shutil.which(program):
            sys.exit(f"`{program}` of lab {lab} is not built; next: cargo build --release -p lab-{program}")

    setLogLevel("error")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for path in glob.glob("/proc/sys/net/bridge/bridge-nf-call-*"):
        with open(path, "w", encoding="ascii") as setting:
            setting.write("0")
    print("subscribers   multicast   TCP")
    for count in map(int, sys.argv[1:]):
        fanout = next(n for n in range(2, 100) if n * n > count)
        net = Mininet(TreeTopo(depth=2, fanout=fanout), switch=LinuxBridge, controller=None)
        net.start()
        for host in net.hosts:
            host.cmd(f"ip route add 224.0.0.0/4 dev {host.defaultIntf()}")
        time.sleep(1)  # A bridge port needs up to 1 s before it forwards packets.
        publisher, subscribers = net.hosts[0], net.hosts[1 : count + 1]
        multicast = measure(
            publisher,
            f"sleep 2; {mcast('publish', publisher)} --length 100 --linger 60000",
            [(host, f"{mcast('subscribe', host)} --count --timeout 60") for host in subscribers],
        )
        weather = "exec zmq weather"
        tcp = measure(
            publisher,
            f"{weather} publisher --bind tcp://0.0.0.0:5556 --every 500us --subscribers {count}",
            [
                (host, f'{weather} subscriber {publisher.IP()} "" --samples {MESSAGES}')
                for host in subscribers
            ],
        )
        print(f"{count:>11} {multicast:>11} {tcp:>5}", flush=True)
        net.stop()


main()
