// Keyboard shortcuts, and their list in the help dialog.

/** @type {[string[], string, (page: Page) => void][]} `KeyboardEvent.key` values, help text, handler */
const KEYS = [
  [["ArrowRight", "l"], "next event", (page) => page.step(1)],
  [["ArrowLeft", "h"], "previous event", (page) => page.step(-1)],
  [["ArrowDown", "j"], "next step of the same node", (page) => page.stepOnNode(1)],
  [["ArrowUp", "k"], "previous step of the same node", (page) => page.stepOnNode(-1)],
  [["PageDown"], "10 rows down", (page) => page.stepLines(10)],
  [["PageUp"], "10 rows up", (page) => page.stepLines(-10)],
  [["Home"], "first event", (page) => page.goTo(0)],
  [["End"], "last event", (page) => page.goTo(-1)],
  [["m"], "the other end of the message", (page) => page.otherEnd()],
  [["v"], "go to the violation", (page) => page.go(page.run.violation, true)],
  [["c"], "dim all but the causal past of this event", (page) => page.toggleCauses()],
  [["/"], "search", () => byId("search").focus()],
  [["n"], "next match", (page) => page.match(1)],
  [["N"], "previous match", (page) => page.match(-1)],
  [["o"], "shrunk or original run", (page) => page.toggleRun()],
  [["t"], "compact or proportional time scale", (page) => page.toggleScale()],
  [["+", "="], "zoom in", (page) => page.zoomBy(1.25)],
  [["-"], "zoom out", (page) => page.zoomBy(0.8)],
  [["0"], "reset the zoom", (page) => page.zoomTo(1)],
  [["d"], "dark or light theme", () => toggleTheme()],
  [["?"], "show this help", () => byId("help").showModal()],
];

const SHOWN_AS = { ArrowRight: "→", ArrowLeft: "←", ArrowDown: "↓", ArrowUp: "↑", PageDown: "Page ↓", PageUp: "Page ↑" };

/**
 * Returns whether a shortcut may take this key press. All keys act in the diagram. Elsewhere a letter must do nothing
 * (WCAG 2.1.4), and only ← and → act, unless the focused element needs them to scroll or to edit.
 */
function isForDiagram(press) {
  if (press.target === byId("scroller")) return true;
  if (press.key !== "ArrowLeft" && press.key !== "ArrowRight") return false;
  return press.target.matches("body, button, summary, #inspector") && !press.target.closest("dialog");
}

/** @param {Page} page */
function listenToKeys(page) {
  document.addEventListener("keydown", (press) => {
    if (press.ctrlKey || press.metaKey || press.altKey) return;
    if (!isForDiagram(press)) return;
    // Keys without a shortcut, such as Enter on a button, keep their default behavior.
    const found = KEYS.find(([keys]) => keys.includes(press.key));
    if (!found) return;
    press.preventDefault();
    found[2](page);
  });
  const rows = KEYS.map(([keys, what]) => h("tr", {}, h("td", {}, keys.map((key) => h("kbd", {}, SHOWN_AS[key] ?? key))), h("td", {}, what)));
  byId("keys").append(...rows);
}
