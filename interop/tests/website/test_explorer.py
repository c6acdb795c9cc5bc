"""Uses `cargo course explore --page` with the keyboard. The tool builds lab 10 for this."""

import subprocess

from harness import ROOT, TOOL, PageTest
from playwright.sync_api import expect

DELIVER = '[title="Deliver the message"]'


class Explorer(PageTest):
    def setUp(self) -> None:
        super().setUp()
        command = [str(TOOL), "explore", "10", "--page"]
        explorer = subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, encoding="utf-8")
        self.addCleanup(explorer.communicate)
        self.addCleanup(explorer.terminate)
        assert explorer.stdout
        self.page.goto(explorer.stdout.readline().split()[1])
        self.page.wait_for_selector("html[data-ready]")

    def activate(self) -> None:
        """Presses Enter, and waits for the new position."""
        self.press("Enter")
        self.page.wait_for_selector("html:not([data-busy])")

    def test_the_focus_moves_from_deliver_to_deliver(self) -> None:
        self.tab_to('[data-node="m1"] [data-command^="early"]')
        self.activate()
        self.tab_to(DELIVER)

        # Two requests for a vote and their replies are four messages, so one is always left.
        for step in [2, 3, 4]:
            self.activate()
            expect(self.page.locator("#where")).to_contain_text(f"step {step}")
            self.assert_focus(DELIVER)

    def test_faults_keep_the_focus_and_are_accessible(self) -> None:
        self.tab_to("#command-line")
        self.page.keyboard.type("run 24")
        self.activate()
        self.assert_focus("#command-line")

        self.tab_to("#network summary")
        self.press("Enter", "Tab", "Space")
        self.tab_to("#partition")
        self.activate()
        self.assert_focus("#network summary")

        self.tab_to('[data-command="crash m2"]')
        self.activate()
        self.assert_focus('[data-command="restart m2"]')
        self.assert_accessible()

    def test_the_keyboard_moves_through_the_branches(self) -> None:
        self.tab_to('[data-command="run 10"]')
        self.activate()

        self.tab_to("#branches circle")
        self.press(*["ArrowLeft"] * 9)
        self.activate()
        self.assert_focus("#position-1.current")

        self.tab_to('[data-command="back"]', "Shift+Tab")
        self.activate()
        self.assert_focus('[data-command="forward"]')
