"""Tests the website that `cargo course book` writes."""

from harness import PHONE, ROOT, PageTest, generated
from playwright.sync_api import Locator, expect


class Search(PageTest):
    def setUp(self) -> None:
        super().setUp()
        self.open(generated("book") / "index.html")

    def search(self, query: str) -> None:
        self.page.get_by_role("searchbox").fill(query)
        expect(self.page.get_by_role("status")).to_contain_text("section")

    def test_finds_words_with_punctuation(self) -> None:
        for query in ["k-bucket", "at-most-once", "read_exact", "--seed", "Vec<u8>", "α", '"at most once"']:
            self.search(query)

            marks = [text.lower() for text in self.page.locator(".found mark").all_inner_texts()]
            self.assertIn(query.lower().strip('"'), marks)

    def test_accepts_every_character(self) -> None:
        for character in "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~→─":
            self.search(character)
            self.assertGreater(self.page.locator(".found a").count(), 0, character)

        self.search("(?<🦀[")
        self.assertEqual(self.page.locator(".found a").count(), 0)

    def test_works_by_keyboard(self) -> None:
        self.press("/")
        self.page.keyboard.type("k-bucket")
        expect(self.page.get_by_role("status")).to_contain_text("sections")
        self.assert_accessible()

        self.press("ArrowDown", "Enter")

        self.page.wait_for_url("**/05-kademlia*")

    def test_a_result_on_the_same_page_gets_the_focus(self) -> None:
        self.search(self.page.locator(".sections a").first.inner_text())

        self.tab_to('.found a[href^="index.html#"]', "ArrowDown")
        self.press("Enter")

        expect(self.page.locator(":target")).to_be_focused()

    def test_the_shortcut_can_be_turned_off(self) -> None:
        self.page.get_by_label("The / key").uncheck()
        self.page.reload()

        self.press("/")

        self.assert_focus("body")


class Chapters(PageTest):
    def test_each_kind_of_page_is_accessible(self) -> None:
        chapters = ["index", "readme", "00-sockets", "03-metrics-part-c", "07-paxos-questions", "docs-roles"]
        for name in [*chapters, "05-kademlia-background", "03-metrics/src/clock/offset.rs"]:
            with self.subTest(name):
                self.open(generated("book") / f"{name}.html")
                self.page.evaluate("document.querySelectorAll('details').forEach((one) => one.open = true)")
                self.assert_accessible()

    def test_the_first_link_skips_the_sidebar(self) -> None:
        self.open(generated("book") / "07-paxos.html")

        self.press("Tab", "Enter", "Tab")

        self.assert_focus("article *")

    def test_the_keyboard_opens_the_menu_and_scrolls_a_figure(self) -> None:
        self.set_view(PHONE)
        self.open(generated("book") / "07-paxos-background.html")

        self.press("Tab", "Tab", "Space")
        expect(self.page.get_by_role("searchbox")).to_be_visible()

        self.press("Space")
        self.tab_to("pre")
        self.assert_scrolls_by_key()

    def test_copy_omits_prompts_and_output(self) -> None:
        self.open(generated("book") / "05-kademlia.html")
        listing = self.page.locator(".listing", has_text="mininet> ").first
        lines = listing.locator("pre").inner_text().splitlines()
        commands = [line.split(" ", 1)[1] for line in lines if line.startswith(("$ ", "mininet> "))]
        self.assertLess(len(commands), len(lines), "the session should have output")

        self.assertEqual(self.copy(listing), "\n".join(commands))

    def test_copy_works_without_the_clipboard_api(self) -> None:
        self.open(generated("book") / "index.html")
        self.page.evaluate("navigator.clipboard.writeText = undefined")
        listing = self.page.locator(".listing").first

        self.assertEqual(self.copy(listing), listing.locator("pre").inner_text().rstrip())

    def copy(self, listing: Locator) -> str:
        """Presses the copy button of `listing`, and returns the contents of the clipboard."""
        listing.get_by_role("button").press("Enter")
        self.assert_focus(".copy")
        return str(self.page.evaluate("navigator.clipboard.readText()"))

    def test_a_source_page_keeps_its_whitespace(self) -> None:
        file = "03-metrics/src/clock/offset.rs"
        opening_comment = (ROOT / file).read_text(encoding="utf-8").split("\n\n")[0]
        self.assertIn("   ", opening_comment)

        self.open(generated("book") / f"{file}.html")

        self.assertIn(opening_comment, self.page.locator("pre").inner_text())

    def test_only_a_screen_reader_gets_the_description_of_a_figure(self) -> None:
        self.open(generated("book") / "07-paxos-background.html")

        self.assertRegex(self.page.locator("article").aria_snapshot(), r'paragraph: "Figure: .*\n *- code')
        expect(self.page.locator(".figure-description").first).to_have_css("width", "1px")

    def test_step_through_it_opens_the_run(self) -> None:
        self.open(generated("book") / "05-kademlia-part-e.html")

        self.page.get_by_role("link", name="Step through it", exact=True).press("Enter")
        expect(self.page.locator("#introduction h1")).to_contain_text("Lab 05")
        expect(self.page.locator("#guide")).to_contain_text("buckets")

        self.page.get_by_role("link", name="Back to the handout").click()
        expect(self.page.locator(":target")).to_contain_text("Step through a run")
