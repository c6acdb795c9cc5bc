// Event handlers for the buttons, the search field and the filter checkboxes.

function listenToButtons(page) {
  const on = (id, react) => byId(id).addEventListener("click", react);
  on("back", () => page.step(-1));
  on("on", () => page.step(1));
  on("other-end", () => page.otherEnd());
  on("to-violation", () => page.go(page.run.violation, true));
  on("scale-compact", () => page.scaleTo("compact"));
  on("scale-true", () => page.scaleTo("true"));
  on("smaller", () => page.zoomBy(0.8));
  on("larger", () => page.zoomBy(1.25));
  on("fit", () => page.fit());
  on("causes", () => page.toggleCauses());
  on("filter-all", () => page.showAll());
  on("nothing-all", () => page.showAll());
  on("theme", () => toggleTheme());
  on("print", () => window.print());
  on("help-button", () => byId("help").showModal());
  on("next-match", () => page.match(1));
  on("previous-match", () => page.match(-1));
  on("copy-command", () => confirmCopied("copy-command", copyText(page.data.replay ?? "")));
  on("shiviz-copy", () => confirmCopied("shiviz-copy", copyText(shiviz(page.run))));
  on("shiviz-save", () => download(`${page.run.raw.lab}-${page.run.raw.seed}.shiviz.txt`.replace(/[^\w.-]+/g, "_"), shiviz(page.run)));
  byId("search").addEventListener("input", (input) => page.search(input.target.value));
  byId("search").addEventListener("keydown", (press) => {
    if (press.key === "Enter") page.match(press.shiftKey ? -1 : 1);
    else if (press.key === "Escape") page.drawing.scroller.focus();
    else return;
    press.preventDefault();
  });
  byId("only").addEventListener("change", (change) => {
    page.filter.only = change.target.checked;
    page.relayout();
  });
  page.drawing.scroller.addEventListener("wheel", (wheel) => {
    if (!wheel.ctrlKey) return;
    wheel.preventDefault();
    page.zoomBy(wheel.deltaY < 0 ? 1.1 : 1 / 1.1);
  }, { passive: false });
  // An open menu covers other controls, so it closes when the user turns to them.
  document.addEventListener("click", (click) => closeMenus(click.target.closest(".menu")));
  document.addEventListener("keyup", (press) => press.key === "Tab" && closeMenus(press.target.closest(".menu")));
  document.addEventListener("keydown", (press) => press.key === "Escape" && closeMenus(null));
}

/** Closes all menus but `except`. If one has the focus, its button gets it. */
function closeMenus(except) {
  for (const menu of document.querySelectorAll(".menu[open]")) {
    if (menu === except) continue;
    if (menu.contains(document.activeElement)) menu.querySelector("summary").focus();
    menu.open = false;
  }
}

/** Briefly labels the button "Copied" once the promise `done` resolves. */
async function confirmCopied(id, done) {
  await done;
  const button = byId(id);
  const originalText = (button.dataset.originalText ??= button.textContent);
  button.textContent = "Copied";
  setTimeout(() => (button.textContent = originalText), 1_200);
}

/** Creates the filter checkboxes for the nodes, event kinds and names of the current run. */
function fillFilter(page) {
  const { run } = page;
  const kinds = [...new Set(run.events.map((event) => event.kind))].filter((kind) => !ROWLESS_KINDS.has(kind) && kind !== "violation");
  const names = [...new Set(run.events.map((event) => run.nameOf(event)).filter((name) => name !== undefined))];
  const boxes = [["filter-nodes", run.nodes.filter((_, nodeIndex) => !run.idle.has(nodeIndex)), page.filter.nodes], ["filter-kinds", kinds, page.filter.kinds], ["filter-names", names, page.filter.names]];
  for (const [id, all, hidden] of boxes) {
    const field = byId(id);
    field.replaceChildren(field.querySelector("legend"), ...all.map((name) => {
      const box = h("input", { type: "checkbox", value: name, checked: !hidden.has(name), onchange: () => {
        if (box.checked) hidden.delete(name);
        else hidden.add(name);
        page.relayout();
      } });
      return h("label", {}, box, " ", clean(name));
    }));
    field.hidden = all.length === 0;
  }
}

function showMatches(page) {
  const { filter, found, selected } = page;
  const at = found.has(selected) ? page.matches.indexOf(selected) + 1 : 0;
  const matches = byId("matches");
  matches.textContent = !filter.searching ? "" : found.size === 0 ? "none" : at > 0 ? `${at} of ${found.size}` : `${found.size}`;
  matches.classList.toggle("none", filter.searching && found.size === 0);
  byId("previous-match").disabled = byId("next-match").disabled = found.size === 0;
  const hidden = filter.nodes.size + filter.kinds.size + filter.names.size;
  byId("hidden-count").textContent = hidden > 0 ? ` (${hidden} hidden)` : "";
}
