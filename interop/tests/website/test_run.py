"""Tests the pages of the handouts' recorded runs. `../page/` tests the viewer's features on failing runs."""

import json
import re

from harness import PHONE, ROOT, PageTest, course, generated, temporary_directory
from playwright.sync_api import expect

SIMULATED_MAIN_LABS = ["00-sockets", "01-zmq", "05-kademlia", "06-coordination", "07-paxos", "08-mcast"]

# Selects each event in turn, and returns those whose text or changed state needs scrolling.
CLIPPED_EVENTS = """() => {
  const clipped = [];
  const next = document.getElementById("on");
  for (;;) {
    const edge = Math.min(innerHeight, document.getElementById("inspector").getBoundingClientRect().bottom);
    const parts = [...document.querySelectorAll("#event-title, #step-part, tr.changed")];
    const bottom = Math.max(...parts.map((part) => part.getBoundingClientRect().bottom));
    if (bottom > edge) clipped.push(`${document.querySelector(".where").textContent}: ${bottom - edge} px`);
    if (next.disabled) return clipped;
    next.click();
  }
}"""


class Kademlia(PageTest):
    def setUp(self) -> None:
        super().setUp()
        self.open(generated("book") / "05-kademlia/run.jsonl.html")

    def test_a_store_shows_the_key_and_the_names_of_nodes(self) -> None:
        self.press("/")
        self.page.keyboard.type("kind:deliver name:store")
        self.press("Enter", "Escape")

        expect(self.page.locator("tr.changed", has_text="value 0")).to_be_in_viewport(ratio=1)
        expect(self.page.locator("#state-part")).to_contain_text("[40243476 (n2) 40b3eab6 (n1)]")
        self.assert_accessible()

    def test_letters_act_only_in_the_diagram(self) -> None:
        self.press("l")
        self.assertIn("event 2 of", self.page.inner_text(".where"))

        self.tab_to("#on")
        self.press("l")
        self.assertIn("event 2 of", self.page.inner_text(".where"))

    def test_arrows_scroll_the_text_diagram(self) -> None:
        self.set_view(PHONE)

        self.tab_to("#text-diagram summary")
        self.press("Enter", "Tab")

        self.assert_scrolls_by_key()

    def test_a_control_that_disappears_passes_the_focus_on(self) -> None:
        for control in ["#step-part button", "#back"]:
            self.tab_to(control)
            self.press("Enter")
            self.assert_focus("#scroller")

        self.tab_to("#filter summary", "Shift+Tab")
        self.press("Enter", "Tab", "Escape")
        self.assert_focus("#filter summary")


class AllRuns(PageTest):
    def test_a_laptop_shows_each_step_and_its_changes(self) -> None:
        for lab in SIMULATED_MAIN_LABS:
            with self.subTest(lab):
                self.open(generated("book") / lab / "run.jsonl.html")

                self.assertEqual(self.page.evaluate(CLIPPED_EVENTS), [])
                self.assert_accessible()

    def test_the_count_and_the_suggested_query_match_the_run(self) -> None:
        for lab in SIMULATED_MAIN_LABS:
            self.open(generated("book") / lab / "run.jsonl.html")
            events = self.page.inner_text(".where").split(" of ")[1]
            self.assertIn(f" {events} events", self.page.inner_text("#what"))

            suggestion = self.page.get_attribute("#search", "placeholder") or ""
            self.page.fill("#search", suggestion.removeprefix("Search: "))
            self.assertRegex(self.page.inner_text("#matches"), r"\d", suggestion)

    def test_menus_and_modes_are_accessible(self) -> None:
        self.open(generated("book") / "07-paxos/run.jsonl.html")
        menus = ["#scenario summary", "#filter summary", "#export summary"]

        for control in [*menus, "#causes", "#scale-true", "#fit", "#help-button"]:
            with self.subTest(control):
                self.page.press(control, "Enter")
                self.assert_accessible()

    def test_every_color_is_legible_on_the_selected_row(self) -> None:
        self.open(generated("book") / "07-paxos/run.jsonl.html")
        colors = [f"c{number}" for number in range(8)] + ["is-bad", "is-fault", "is-output", "is-note", "dim"]
        samples = " ".join(f'<span class="{color}">text</span>' for color in colors)

        # The arrows overlay the real rows, whose background axe therefore cannot determine.
        row = f'<p class="line selected" style="position: static; white-space: normal">{samples}</p>'
        self.page.locator("#guide").evaluate("(guide, row) => guide.innerHTML = row", row)

        self.assert_accessible()

    def test_a_violation_is_accessible(self) -> None:
        lines = (ROOT / "07-paxos/handout/run.jsonl").read_text(encoding="utf-8").splitlines()
        last = json.loads(lines[-1])
        facts = {"expected": "red", "got": "blue" + "\nand more" * 20}
        violation = {"at": last["at"], "seq": last["seq"] + 1, "kind": "violation", "why": "a rule"}
        trace = temporary_directory() / "browser-test.jsonl"
        trace.write_text("\n".join([*lines, json.dumps({**violation, "body": facts}), ""]), encoding="utf-8")

        [page] = re.findall(r"(?m)^page: (.*)$", course("replay", trace))
        self.open(ROOT / page)

        expect(self.page.locator("#rule")).to_have_text("a rule")
        self.assert_accessible()
