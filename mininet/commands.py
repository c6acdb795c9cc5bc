"""Runs the system commands that configure the network."""

from __future__ import annotations

import subprocess
from typing import Any


class SetupError(Exception):
    """The network cannot be built as requested. The message gives the reason and the remedy."""


def run(*argv: str, stdin: str = "") -> str:
    """Runs a command and returns its output. Raises `SetupError` if the command fails."""
    result = subprocess.run(argv, input=stdin, text=True, capture_output=True)
    if result.returncode:
        raise SetupError(f"`{' '.join(argv)}` failed: {result.stderr.strip() or result.stdout.strip()}")
    return result.stdout


def inside(node: Any, *argv: str) -> list[str]:
    """Returns the command that runs `argv` in the namespaces of a Mininet host or switch."""
    return ["mnexec", "-a", str(node.pid), *argv]
