#!/usr/bin/python3
"""Lists the pages of a lab's handout, by the same rules as `simnet::handout::page_names`.

    handout.py LAB      prints the path of each page in reading order, without the appendix

The repository's other scripts use this module too. It is here because starters include this directory.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path

# A table row whose first cell links to a Markdown file of the lab.
ROW = re.compile(r"\|[^|]*?\]\((?:\./)*(?!\.\./)([^):#|]+\.md)[)#]")


def read(page: Path) -> str:
    """Returns the text of a page, which may have a byte-order mark and any line ending."""
    return page.read_text(encoding="utf-8-sig")


def pages(lab: Path) -> list[Path]:
    """Returns the README in the directory `lab`, and the pages that its table under `## Pages` lists."""
    names = ["README.md"]
    is_in_code = is_in_section = False
    for line in read(lab / "README.md").splitlines():
        if line.startswith("```"):
            is_in_code = not is_in_code
        if is_in_code:
            continue

        if line.startswith("#"):
            is_in_section = line.rstrip() == "## Pages"
        elif is_in_section and (row := ROW.match(line)) and row[1] not in [*names, "APPENDIX.md"]:
            names.append(row[1])
    return [lab / name for name in names]


def pages_and_appendix(lab: Path) -> list[Path]:
    """Returns the pages, followed by the appendix if the lab has one."""
    return [*pages(lab), *lab.glob("APPENDIX.md")]


def code_blocks(page: Path, kind: str, practical: bool) -> list[str]:
    """Returns the code blocks whose language is `kind`: those of the practical, or else all others.

    The practical is a whole page, or a section of a one-page handout.
    """
    text = read(page)
    blocks: list[str] = []
    for section in re.split(r"(?m)^(?=## )", text):
        if (text.startswith("# Practical:") or section.startswith("## Practical")) == practical:
            blocks += re.findall(rf"(?ms)^```{kind}\b[^\n]*\n(.*?)^```", section)
    return blocks


def main() -> None:
    """Prints the pages of the lab that is named on the command line."""
    if len(sys.argv) != 2:
        sys.exit("usage: handout.py LAB, where LAB is a lab's directory")
    try:
        print(*pages(Path(sys.argv[1])), sep="\n")
    except OSError as error:
        sys.exit(f"cannot read the handout: {error}")


if __name__ == "__main__":
    main()
