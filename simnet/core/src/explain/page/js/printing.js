// Printing: the diagram is split into sheets, because paper does not scroll.

/** The maximum number of printed rows: those that lead up to the violation, or else the first ones. */
const MAX_PRINTED_ROWS = 300;
const ROWS_PER_SHEET = 42;

/** Draws the sheets before printing, and removes them afterward. */
function printable(page) {
  window.addEventListener("beforeprint", () => byId("sheets").replaceChildren(...sheets(page)));
  window.addEventListener("afterprint", () => byId("sheets").replaceChildren());
}

function sheets(page) {
  const layout = new Layout(page.run, page.filter, { scale: "compact", zoom: 0.65, width: 980 });
  const { list } = layout;
  const around = layout.rowAt(page.run.violation)?.index ?? 0;
  const from = Math.max(0, Math.min(around - MAX_PRINTED_ROWS + 5, list.length - MAX_PRINTED_ROWS));
  const lines = list.slice(from, from + MAX_PRINTED_ROWS);
  const highlights = { ...page.highlights(), selected: undefined, searching: false, past: undefined };
  const made = [];
  for (let first = 0; first < lines.length; first += ROWS_PER_SHEET) {
    made.push(sheet(layout, highlights, lines.slice(first, first + ROWS_PER_SHEET)));
  }
  const left = list.length - lines.length;
  if (left > 0) made.unshift(h("p", {}, `${count(left, "line")} of the run ${left === 1 ? "is" : "are"} not printed: ${from} before and ${left - from} after this excerpt.`));
  return made;
}

function sheet(layout, highlights, rows) {
  const top = rows[0].y - layout.line / 2;
  const bottom = rows.at(-1).y + layout.line / 2;
  const box = h("div", { class: "canvas", style: `width:${layout.width}px;height:${bottom - top}px` },
    h("div", { class: "shift", style: `top:${-top}px` }, drawRange(layout, highlights, [top, bottom])));
  return h("figure", { class: "sheet" }, h("div", { class: "heads", style: `width:${layout.width}px` }, nodeHeaders(layout)), box);
}
