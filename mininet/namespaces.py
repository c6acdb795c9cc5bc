"""Moves a program into private network, mount and PID namespaces.

The machine's firewall does not apply there, and the kernel removes all hosts, bridges and processes when the
program exits, even after SIGKILL.
"""

import os
import shutil
import subprocess
import sys
from typing import NoReturn

USAGE_ERROR = 2
INSTALL = (
    "sudo apt-get install mininet bridge-utils iperf iproute2 iputils-ping nftables procps vde-wirefilter"
)
# A plain `sudo` does not find the Cargo that rustup has installed for a user.
RUN_AS_ROOT = 'put `sudo --preserve-env=HOME,CARGO_HOME,RUSTUP_HOME env "PATH=$PATH"` before the command'
INSIDE = "--inside-the-namespaces"
# A private tmpfs is mounted here. It hides the shared memory of other programs, which no lab uses.
PRIVATE = "/dev/shm"


def fail(message: object) -> NoReturn:
    """Prints a one-line error and exits with the status of a usage error."""
    print(f"error: {message}", file=sys.stderr, flush=True)
    os._exit(USAGE_ERROR)


def require_mininet(user: str) -> None:
    """Fails unless Mininet can be imported. `user` is what needs it."""
    try:
        import mininet.net  # noqa: F401
    except ImportError:
        fail(f"{user} needs Mininet for {sys.executable}; install it: {INSTALL}")


def enter(user: str) -> None:
    """Executes this program again in new namespaces, and returns only there. `user` is its name in errors."""
    if sys.argv[1:2] == [INSIDE]:
        del sys.argv[1]
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", PRIVATE], check=True)
        return

    require_mininet(user)
    os.environ["PATH"] = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
    # These scripts and Mininet itself read the output of ping and ifconfig, which have translations.
    os.environ["LANGUAGE"] = "C"
    tools = ("unshare", "mnexec", "ip", "brctl", "ping", "nft", "sysctl")
    missing = [tool for tool in tools if not shutil.which(tool)]
    if missing:
        fail(f"{user} needs {', '.join(missing)}; install: {INSTALL}")
    unshare = ["unshare", *(["-Ur"] if os.getuid() else []), "-nmpf", "--kill-child", "--mount-proc"]
    probe = subprocess.run([*unshare, "true"], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if probe.returncode:
        fail(
            f"{user} needs root or unprivileged user namespaces ({probe.stderr.strip()}); "
            f"next: {RUN_AS_ROOT}, or see mininet/README.md"
        )
    os.execvp(unshare[0], [*unshare, sys.executable, os.path.abspath(sys.argv[0]), INSIDE, *sys.argv[1:]])
