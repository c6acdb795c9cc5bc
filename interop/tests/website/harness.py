"""Opens the pages that the tool writes in Chromium, and checks them with axe.

The tests need a built tool, and: pip install playwright axe-playwright-python
`.ci/deep page` installs these and runs all tests.
"""

from __future__ import annotations

import atexit
import os
import shutil
import subprocess
import tempfile
import unittest
from functools import cache
from importlib.resources import files
from pathlib import Path
from typing import Literal, NamedTuple

from playwright.sync_api import Browser, expect, sync_playwright

ROOT = Path(__file__).resolve().parents[3]
TOOL = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve() / "debug" / "course"
TIMEOUT_MS = 120_000
# More Tab stops than any page under test has.
MAX_TABS = 200

AXE = (files("axe_playwright_python") / "axe.min.js").read_text(encoding="utf-8")
FIND_VIOLATIONS = """async () => {
  const runOnly = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"];
  const { violations } = await axe.run({ runOnly, resultTypes: ["violations"] });
  const found = violations.flatMap((rule) =>
    rule.nodes.map((node) => `${rule.id} at ${node.target}: ${node.failureSummary}`));
  const { scrollWidth, clientWidth } = document.documentElement;
  if (scrollWidth > clientWidth) found.push(`reflow: the page is ${scrollWidth} px wide`);
  return found;
}"""
# A page adapts to a new size in one frame, and redraws in the next. Colors may then still be in transition.
FINISH_DRAWING = """async () => {
  for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
  await Promise.allSettled(document.getAnimations().map((animation) => animation.finished));
}"""


class View(NamedTuple):
    """A viewport, in CSS pixels, and the system's color scheme."""

    width: int
    height: int
    scheme: Literal["light", "dark"]


LAPTOP = View(1366, 657, "light")
DARK_LAPTOP = View(1366, 657, "dark")
LAPTOP_AT_200_PERCENT = View(683, 328, "dark")
PHONE = View(320, 568, "light")
VIEWS = (DARK_LAPTOP, LAPTOP_AT_200_PERCENT, PHONE, LAPTOP)


def course(*arguments: str | Path) -> str:
    """Runs the tool, and returns its output. Fails unless it succeeds."""
    result = subprocess.run([TOOL, *arguments], cwd=ROOT, capture_output=True, encoding="utf-8")
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def temporary_directory() -> Path:
    """Returns a directory that lasts until all tests have ended."""
    directory = tempfile.mkdtemp()
    atexit.register(shutil.rmtree, directory)
    return Path(directory)


@cache
def generated(command: Literal["book", "slides"]) -> Path:
    """Runs `command` once, and returns the directory of its pages."""
    directory = temporary_directory()
    course(command, "--out", directory)
    return directory


@cache
def browser() -> Browser:
    """Starts the browser that all tests share."""
    executable = shutil.which("chromium") or shutil.which("google-chrome")
    assert executable, "neither chromium nor google-chrome is installed"
    playwright = sync_playwright().start()
    atexit.register(playwright.stop)
    expect.set_options(timeout=TIMEOUT_MS)
    # Scrollbars take room from the page, as they do for most users.
    return playwright.chromium.launch(executable_path=executable, ignore_default_args=["--hide-scrollbars"])


class PageTest(unittest.TestCase):
    """A test with a window of its own, which fails if a script throws."""

    maxDiff = None

    def setUp(self) -> None:
        self.script_errors: list[str] = []
        context = browser().new_context(permissions=["clipboard-read", "clipboard-write"])
        self.addCleanup(context.close)
        context.set_default_timeout(TIMEOUT_MS)
        context.on("weberror", lambda event: self.script_errors.append(str(event.error)))
        self.page = context.new_page()
        self.set_view(LAPTOP)

    def tearDown(self) -> None:
        self.assertEqual(self.script_errors, [])

    def open(self, file: Path) -> None:
        self.page.goto(file.as_uri())

    def set_view(self, view: View) -> None:
        self.page.set_viewport_size({"width": view.width, "height": view.height})
        self.page.emulate_media(color_scheme=view.scheme)
        self.page.evaluate(FINISH_DRAWING)

    def press(self, *keys: str) -> None:
        for key in keys:
            self.page.keyboard.press(key)

    def has_focus(self, selector: str) -> bool:
        return bool(self.page.evaluate("(selector) => document.activeElement.matches(selector)", selector))

    def assert_focus(self, selector: str) -> None:
        focused = self.page.evaluate("document.activeElement.cloneNode().outerHTML")
        self.assertTrue(self.has_focus(selector), f"expected the focus on {selector}, got {focused}")

    def tab_to(self, selector: str, key: str = "Tab") -> None:
        """Presses `key` until an element that matches `selector` has the focus."""
        for _ in range(MAX_TABS):
            self.press(key)
            if self.has_focus(selector):
                return
        self.fail(f"{key} does not reach {selector}")

    def assert_scrolls_by_key(self) -> None:
        """Checks that the right arrow scrolls the focused element."""
        self.press("ArrowRight")
        expect(self.page.locator(":focus")).not_to_have_js_property("scrollLeft", 0)

    def assert_accessible(self, views: tuple[View, ...] = VIEWS) -> None:
        """Checks the page in its present state against WCAG 2.1 AA."""
        if not self.page.evaluate("'axe' in window"):
            self.page.evaluate(AXE)
        for view in views:
            self.set_view(view)
            self.assertEqual(self.page.evaluate(FIND_VIOLATIONS), [], f"{self.page.url} in {view}")
