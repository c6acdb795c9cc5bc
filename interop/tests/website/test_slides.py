"""Tests the decks that `cargo course slides` writes."""

from harness import LAPTOP, LAPTOP_AT_200_PERCENT, PHONE, PageTest, generated
from playwright.sync_api import expect

# Returns the numbers of the slides whose text is tiny, or whose figure is cut off.
UNREADABLE_SLIDES = """() => slides.flatMap((slide, index) => {
  const isTiny = (part) => parseFloat(getComputedStyle(part).fontSize) < 14;
  const hasTinyText = [...slide.querySelectorAll(".body, .figure")].some(isTiny);
  return hasTinyText || [...slide.querySelectorAll(".figure")].some(overflows) ? [index + 1] : [];
})"""
# Returns the numbers of the slides that are wider than the window.
WIDE_SLIDES = """() => slides.flatMap((_, index) => {
  jump(index);
  const { scrollWidth, clientWidth } = document.documentElement;
  return scrollWidth > clientWidth ? [index + 1] : [];
})"""


class Slides(PageTest):
    def setUp(self) -> None:
        super().setUp()
        self.open(generated("slides") / "07-paxos.html")

    def show_slide_with(self, selector: str) -> None:
        self.page.evaluate("(part) => jump(slides.findIndex((slide) => slide.querySelector(part)))", selector)
        expect(self.page.locator(f".now {selector}").first).to_be_attached()

    def position(self) -> str:
        return str(self.page.evaluate("location.hash"))

    def test_keys_turn_slides_and_show_notes(self) -> None:
        self.press("End", "Home", "ArrowRight", "Space", "ArrowLeft", "n")
        self.assertEqual(self.position(), "#2.0")
        expect(self.page.locator("#notes")).to_be_visible()
        self.assert_accessible()

        self.tab_to('[aria-label="Previous step"]')
        self.press("n", "Enter")
        self.assertEqual(self.position(), "#1.0")
        expect(self.page.locator("#notes")).to_be_visible()

    def test_the_speakers_window_turns_slides(self) -> None:
        with self.page.expect_popup() as popup:
            self.press("s")

        popup.value.keyboard.press("ArrowRight")

        self.assertEqual(self.position(), "#2.0")

    def test_enter_follows_a_link(self) -> None:
        # `--explore` adds such a link, but has to build the lab.
        link = '<p class="explore"><a href="about:blank" target="_blank">inspect</a></p>'
        self.page.locator(".now .body").evaluate("(body, link) => body.innerHTML += link", link)
        self.tab_to("a")

        with self.page.context.expect_page():
            self.press("Enter")
        self.assertEqual(self.position(), "#1.0")

        self.press("ArrowRight")
        self.assert_focus("main")

    def test_each_kind_of_slide_is_accessible(self) -> None:
        for part in ["ul", "table", ".figure", ".run", "div.step"]:
            with self.subTest(part):
                self.show_slide_with(f".body {part}")
                self.assert_accessible()

    def test_zooming_enlarges_the_text(self) -> None:
        self.set_view(LAPTOP_AT_200_PERCENT)

        expect(self.page.locator("main")).to_have_css("transform", "none")

    def test_the_keyboard_scrolls_a_figure_on_a_phone(self) -> None:
        self.set_view(PHONE)
        self.show_slide_with(".figure")

        self.tab_to(".figure")

        self.assert_scrolls_by_key()

    def test_every_slide_is_readable(self) -> None:
        for deck in sorted(generated("slides").iterdir()):
            with self.subTest(deck.name):
                self.set_view(LAPTOP)
                self.open(deck)
                self.assertEqual(self.page.evaluate(UNREADABLE_SLIDES), [])

                self.set_view(PHONE)
                self.assertEqual(self.page.evaluate(WIDE_SLIDES), [])
