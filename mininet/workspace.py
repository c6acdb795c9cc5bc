"""Lets Mininet's hosts find the labs' programs and files, wherever Mininet was started.

Each `topo.py` loads this file with `runpy`, because `import mininet` finds Mininet's own package.
"""

from __future__ import annotations

import atexit
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# The start of the name of the temporary directory with links to the programs.
LINKS_PREFIX = "course-programs-"


def target_directory(package: Path = ROOT) -> Path:
    """Asks Cargo where it puts a package's programs. Under sudo, it asks the Cargo of the invoking user."""
    if os.environ.get("CARGO_TARGET_DIR"):
        return Path(os.environ["CARGO_TARGET_DIR"]).resolve()
    command = ["sh", "-c", "PATH=~/.cargo/bin:$PATH cargo metadata --no-deps --format-version=1"]
    if "SUDO_USER" in os.environ and os.getuid() == 0:
        command = ["runuser", "-u", os.environ["SUDO_USER"], "--", *command]
    try:
        output = subprocess.run(
            command, cwd=package, stdin=subprocess.DEVNULL, capture_output=True, check=True
        )
    except (OSError, subprocess.CalledProcessError):
        return package / "target"
    return Path(json.loads(output.stdout)["target_directory"])


def add_programs_to_path(parent: str | None = None) -> None:
    """Puts the newest build of each lab's program on the PATH, so that an old one cannot shadow it.

    The links to the programs are in a new directory in `parent`, or in that for temporary files.
    """
    if LINKS_PREFIX in os.environ["PATH"]:
        return
    target = target_directory()
    profiles = [target / "debug", target / "release"]
    links = Path(tempfile.mkdtemp(prefix=LINKS_PREFIX, dir=parent))
    atexit.register(shutil.rmtree, links, ignore_errors=True)

    for lab in ROOT.glob("[0-9][0-9]-*/lab.toml"):
        # A lab's program is named after its topic.
        program = lab.parent.name.partition("-")[2]
        builds = [profile / program for profile in profiles if (profile / program).is_file()]
        if builds:
            (links / program).symlink_to(max(builds, key=os.path.getmtime))
    if not any(links.iterdir()):
        print(
            f"*** Warning: {target} has no lab's program; next: cargo build, or, if you have set "
            "CARGO_TARGET_DIR, pass it on with sudo --preserve-env=CARGO_TARGET_DIR",
            file=sys.stderr,
        )

    # The profiles' directories provide the programs that are built while Mininet runs.
    os.environ["PATH"] = os.pathsep.join([str(links), *map(str, profiles), os.environ["PATH"]])


def omit_programs() -> None:
    """Makes this module neither ask Cargo nor create links, for a process that only reads a topology."""
    os.environ["CARGO_TARGET_DIR"] = "/nonexistent"
    os.environ["PATH"] = os.environ.get("PATH", "") + f"{os.pathsep}/nonexistent/{LINKS_PREFIX}"


def enter() -> None:
    """Adds the programs to the PATH, and changes to the root directory, where the handouts' paths start."""
    add_programs_to_path()
    if Path.cwd() != ROOT:
        os.chdir(ROOT)
        print(f"*** Paths at the prompt are relative to {ROOT}", file=sys.stderr)
