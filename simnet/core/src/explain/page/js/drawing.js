// Draws the space-time diagram. Only the visible rows, plus half a viewport above and below, are in the DOM,
// so a run of 10,000 events renders as fast as one of 100.

/** The height of a line of a description, in pixels. Lower rows have no description. */
const MIN_TEXT_ROW_HEIGHT = 15;
/** The approximate width of a label's character, in pixels. */
const CHAR_WIDTH = 6;
/** Upper bounds on the size of a label, in pixels. Fonts differ, and the selected label is larger. */
const MAX_CHAR_WIDTH = 8.5;
const MAX_LABEL_HEIGHT = 13;

class Drawing {
  /**
   * @param {(event: object) => void} pick called with the event that was clicked
   */
  constructor(pick) {
    this.scroller = byId("scroller");
    this.canvas = byId("canvas");
    this.heads = byId("heads");
    this.pick = pick;
    /** If set, returns more elements to draw for a layout. The explorer draws the possible steps with it. */
    this.overlay = undefined;
    this.drawn = [Infinity, -Infinity];
    this.scroller.addEventListener("scroll", () => this.scrolled(), { passive: true });
    this.canvas.addEventListener("click", (click) => this.clicked(click));
  }

  /** Displays a new layout. `highlights` determines which events are selected, matched and dimmed. */
  show(layout, highlights) {
    this.layout = layout;
    this.highlights = highlights;
    this.canvas.style.width = `${layout.width}px`;
    this.canvas.style.height = `${layout.height}px`;
    this.heads.style.width = `${layout.width}px`;
    this.heads.replaceChildren(...nodeHeaders(layout));
    this.heads.classList.toggle("slanted", layout.column < 44);
    this.draw();
  }

  /** Redraws the rows in and near the viewport. */
  draw() {
    const { scrollTop, clientHeight } = this.scroller;
    const window = [scrollTop - clientHeight / 2, scrollTop + 1.5 * clientHeight];
    this.drawn = window;
    this.canvas.replaceChildren(...drawRange(this.layout, this.highlights, window), ...(this.overlay?.(this.layout) ?? []));
    const selectedRow = this.canvas.querySelector(".line.selected");
    if (selectedRow) this.scroller.setAttribute("aria-activedescendant", selectedRow.id);
    else this.scroller.removeAttribute("aria-activedescendant");
  }

  scrolled() {
    if (this.frameRequest) return;
    this.frameRequest = requestAnimationFrame(() => {
      this.frameRequest = undefined;
      const { scrollTop, clientHeight } = this.scroller;
      if (scrollTop < this.drawn[0] + clientHeight / 4 || scrollTop + clientHeight > this.drawn[1] - clientHeight / 4) this.draw();
    });
  }

  /** Scrolls until `event` is inside the viewport, with a margin. */
  reveal(event, toMiddle = false) {
    const row = this.layout.rowAt(event);
    if (!row) return;
    const { scrollTop, clientHeight } = this.scroller;
    const available = clientHeight - this.heads.offsetHeight;
    const margin = Math.min(3 * this.layout.line, available / 4);
    if (toMiddle || row.y < scrollTop + margin || row.y > scrollTop + available - margin) {
      const up = row.y < scrollTop + margin;
      this.scroller.scrollTop = row.y - (toMiddle ? available / 2 : up ? margin : available - margin);
    }
    const x = this.layout.x[event.nodeIndex];
    const { scrollLeft, clientWidth } = this.scroller;
    if (x !== undefined && (x < scrollLeft || x > scrollLeft + clientWidth)) this.scroller.scrollLeft = x - clientWidth / 2;
  }

  clicked(click) {
    const target = click.target.closest("[data-event]");
    const run = this.layout.run;
    if (target) return this.pick(run.events[Number(target.dataset.event)]);
    const y = click.clientY - this.canvas.getBoundingClientRect().top;
    const row = this.layout.nearest(y);
    if (row) this.pick(this.firstShown(row, click));
  }

  /** Resolves a click on a row to an event: one of the clicked node, or else the row's first. */
  firstShown(row, click) {
    const x = click.clientX - this.canvas.getBoundingClientRect().left;
    const near = row.steps.find((step) => Math.abs((this.layout.x[step.node] ?? Infinity) - x) < this.layout.column / 2);
    const step = near ?? row.steps[0];
    return step.events.find((event) => this.highlights.shown.has(event)) ?? step.events[0];
  }
}

/** Creates the header: the time unit, and each node's name above its lifeline. */
function nodeHeaders(layout) {
  const unit = h("span", { class: "unit", style: `width:${layout.gutter - 10}px` }, layout.run.clock.unit);
  const names = layout.order.map((nodeIndex) =>
    h("span", { class: "head", style: `left:${layout.x[nodeIndex]}px;max-width:${Math.max(44, layout.column - 2)}px`, title: clean(layout.run.nodes[nodeIndex]) },
      h("bdi", {}, clean(layout.run.nodes[nodeIndex]) || "?")));
  return [unit, ...names];
}

/** Creates the elements for a vertical range: the text rows, and the SVG that overlays them. */
function drawRange(layout, highlights, [top, bottom]) {
  const from = layout.firstRow(top);
  const to = layout.firstRow(bottom);
  const rows = layout.list.slice(from, to);
  const span = [Math.max(0, top), Math.min(layout.height, bottom)];
  const height = Math.max(1, span[1] - span[0]);
  const labeled = new Set();
  const inside = layout.run.arrows.filter((_, at) => layout.spans[at] && layout.spans[at][1] >= span[0] && layout.spans[at][0] <= span[1]);
  const arrows = inside.map((arrow) => arrowOf(arrow, layout, highlights, labeled));
  const svg = s("svg", {
    class: "picture", "aria-hidden": "true", width: layout.width, height, style: `top:${span[0]}px`,
    viewBox: `0 ${span[0]} ${layout.width} ${height}`,
  },
    s("g", {}, faultBands(layout, span)),
    s("g", {}, lifelines(layout, span)),
    s("g", {}, rows.filter((row) => row.pause > 0).map((row) => pauseMark(row, layout))),
    s("g", {}, arrows.map(([arrow]) => arrow)),
    s("g", {}, withoutOverlaps(arrows.map(([, label]) => label).filter(Boolean))),
    s("g", {}, rows.map((row) => marksOf(row, layout, highlights))));
  const description = layout.view.scale === "true" ? rowsWithSpace(rows, layout) : rows.map((row) => [row, layout.line >= MIN_TEXT_ROW_HEIGHT]);
  const lines = description.map(([row, hasDescription]) => lineOf(row, layout, highlights, hasDescription));
  return [h("div", { class: "lines", role: "presentation" }, lines), svg];
}

/** Pairs each row with whether it has a description. In real-time scale, overlapping rows have none. */
function rowsWithSpace(rows, layout) {
  let last = -Infinity;
  return rows.map((row) => {
    const fits = row.y - last >= MIN_TEXT_ROW_HEIGHT || layout.rowOf[layout.run.violation?.step] === row.index;
    if (fits) last = row.y;
    return [row, fits];
  });
}

/** Creates a row with its time and its description. */
function lineOf(row, layout, highlights, hasDescription) {
  const before = layout.list[row.index - 1];
  const selected = highlights.selected !== undefined && layout.rowOf[highlights.selected.step] === row.index;
  const broken = row.steps.some((step) => step.events[0].kind === "violation");
  const found = highlights.searching && row.steps.some((step) => step.events.some((event) => highlights.found.has(event)));
  const dim = isDim(row.steps.flatMap((step) => step.events), highlights);
  const height = Math.max(3, layout.view.scale === "true" ? Math.min(layout.line, 20) : layout.line);
  const classes = ["line", selected && "selected", broken && "broken", found && "found", dim && "dim"];
  const textLines = Math.max(1, Math.floor(height / MIN_TEXT_ROW_HEIGHT));
  const description = h("span", { class: "description", style: `left:${layout.right + 10}px;--lines:${textLines}` }, rowDescription(row, layout, highlights));
  // The tooltip shows the full text in case it is truncated.
  description.title = description.textContent;
  return h("div", {
    class: classes.filter(Boolean).join(" "), id: `row-${row.index}`, role: "option", "aria-selected": String(selected),
    "aria-setsize": layout.list.length, "aria-posinset": row.index + 1, "aria-label": !hasDescription && description.title,
    style: `top:${row.y - height / 2}px;height:${height}px;line-height:${height}px`,
  },
    hasDescription && (before?.at !== row.at || layout.view.scale === "true") && h("span", { class: "time", style: `width:${layout.gutter - 10}px` }, layout.run.clock.formatNumber(row.at)),
    hasDescription && description);
}

/** Returns whether all of these events are outside the search results or the causal past. */
function isDim(events, highlights) {
  if (highlights.past) return !events.some((event) => highlights.past.has(event));
  return highlights.searching && !events.some((event) => highlights.found.has(event));
}

function rowDescription(row, layout, highlights) {
  const { run } = layout;
  const only = (step) => step.events.every((event) => event.kind === "start" || event.kind === "state");
  const starting = row.steps.filter(only);
  const parts = [];
  if (starting.length > 0) {
    const all = starting.length === run.nodes.length;
    const names = all ? "all" : starting.map((step) => clean(run.nodes[step.node] ?? "?")).join(" ");
    parts.push(h("b", {}, names), starting.length === 1 ? " starts" : " start");
  }
  for (const step of row.steps.filter((step) => !only(step))) {
    if (parts.length > 0) parts.push(" · ");
    const first = step.events[0];
    if (step.node >= 0 && first.kind !== "violation") parts.push(h("b", { "data-event": first.index }, h("bdi", {}, clean(run.nodes[step.node]))), " ");
    parts.push(...abbreviate(phrasesOf(step, run, highlights.shown), layout).flatMap((phrase, at) => [at > 0 ? " · " : "", phraseElement(phrase, layout)]));
  }
  return parts;
}

/** Omits details that the diagram already shows: a message's sender, and writes among other effects. */
function abbreviate(phrases, layout) {
  const others = phrases.filter((phrase) => phrase.style !== "disk");
  const kept = others.length > 1 || (others.length === 1 && others[0].style !== "deliver") ? others : phrases;
  return kept.map((phrase) => (phrase.brief === undefined || layout.x[phrase.event.peerIndex] === undefined ? phrase : { ...phrase, details: phrase.brief }));
}

function phraseElement(phrase, layout) {
  const receivers = phrase.receivers ? ` → ${phrase.receivers.join(" ")}` : "";
  return h("span", { class: `phrase is-${phrase.style}`, "data-event": phrase.event.index },
    phrase.verb, phrase.verb && phrase.name ? " " : "",
    phrase.name && h("span", { class: `name ${colorOf(phrase.name, layout.run)}` }, phrase.name),
    phrase.details ? ` ${withNodeNames(phrase.details, layout.run)}` : "", receivers);
}

/** Returns the CSS class that gives a message name its color. */
function colorOf(name, run) {
  const rank = run.names.indexOf(name);
  return rank < 0 ? "" : `c${rank % 8}`;
}

/** Draws each network fault as a bar in the margin, and tints the sides of a partition. */
function faultBands(layout, [top, bottom]) {
  return layout.run.faults.flatMap((fault) => {
    // A fault that is not a partition and has no end event is instantaneous.
    if (fault.kind === "fault" && !fault.end) return [];
    const y0 = layout.y(fault.begin);
    const y1 = fault.end ? layout.y(fault.end) : layout.height;
    if (y1 < top || y0 > bottom) return [];
    const lane = Math.min(fault.lane, layout.lanes - 1);
    const title = s("title", {}, fault.description);
    const bar = s("rect", {
      class: `lane ${fault.kind}`, x: layout.gutter + lane * 8, y: y0, width: 5, height: Math.max(3, y1 - y0), rx: 2.5, "data-event": fault.begin.index,
    }, title);
    const sides = fault.sides.flatMap((side, number) => side.filter((nodeIndex) => layout.x[nodeIndex] !== undefined).map((nodeIndex) =>
      s("rect", { class: `side side${number % 3}`, x: layout.x[nodeIndex] - layout.column / 2 + 1, y: y0, width: layout.column - 2, height: Math.max(3, y1 - y0) })));
    return [sides, bar];
  });
}

/** Draws each node's lifeline, in segments for running, paused and crashed. */
function lifelines(layout, [top, bottom]) {
  return layout.order.flatMap((nodeIndex) => {
    const x = layout.x[nodeIndex];
    const known = layout.run.statuses[nodeIndex];
    return known.flatMap(({ event, status }, at) => {
      const y0 = Math.max(top, event ? layout.y(event) : 0);
      const next = known[at + 1]?.event;
      const y1 = Math.min(bottom, next ? layout.y(next) : layout.height);
      if (y1 < y0 || status === "absent") return [];
      const width = Math.min(34, layout.column - 6);
      const band = status !== "up" && s("rect", { class: `band ${status}`, x: x - width / 2, y: y0, width, height: y1 - y0, rx: 3 });
      return [band, status !== "down" && s("line", { class: `lifeline ${status}`, x1: x, x2: x, y1: y0, y2: y1 })].filter(Boolean);
    });
  });
}

/** Marks a long time gap between two rows in the compact scale. */
function pauseMark(row, layout) {
  const y = row.y - layout.line / 2 - (GAP_HEIGHT * Math.min(1, layout.view.zoom)) / 2;
  return s("g", { class: "pause-mark" },
    s("line", { x1: layout.left, x2: layout.right, y1: y, y2: y }),
    s("text", { x: layout.right + 10, y: y + 4 }, `… ${formatDuration(row.pause)} later`));
}

/** Returns an arrow from a send to its delivery or loss, and its label, which goes in a higher layer. */
function arrowOf(arrow, layout, highlights, labeled) {
  const [x0, x1] = [layout.x[arrow.from], layout.x[arrow.to]];
  const ends = [arrow.origin, arrow.end].filter(Boolean);
  const path = pathOf(arrow, layout, x0, x1);
  const selected = highlights.selected !== undefined && ends.includes(highlights.selected);
  const dim = isDim(ends, highlights) || (highlights.past && !ends.every((event) => highlights.past.has(event)));
  const classes = [arrow.outcome, colorOf(arrow.name, layout.run), selected && "on", dim && "dim"].filter(Boolean).join(" ");
  const line = `M${path.x0},${path.y0}L${path.x1},${path.y1}`;
  const drawn = s("g", { class: `arrow ${classes}`, "data-event": (arrow.end ?? arrow.origin).index },
    s("path", { class: "hit", d: line }, s("title", {}, titleOf(arrow, layout))),
    s("path", { class: "shaft", d: line }),
    arrow.outcome === "lost" ? cross(path.x1, path.y1, 5 * markerScale(layout)) : arrow.outcome === "inflight" ? null : head(path));
  // The labels of a broadcast's arrows that end near the sender would overlap, so draw only one.
  const key = isLostAtSender(arrow) || isLeftOut(arrow, layout) ? `${arrow.origin?.step} ${arrow.name}` : undefined;
  const label = labeled.has(key) ? null : labelOf(arrow, path, layout, classes);
  if (key !== undefined && label) labeled.add(key);
  return [drawn, label];
}

function titleOf(arrow, layout) {
  const outcomeTexts = { delivered: "", again: "redelivered", late: "delivered late", lost: "lost", inflight: clean(arrow.origin?.why ?? "still in flight at the end") };
  const body = arrow.message?.summary ?? "";
  const ends = `${clean(layout.run.nodes[arrow.from])} → ${clean(layout.run.nodes[arrow.to])}`;
  return [clean(arrow.name ?? "message"), body, ends, outcomeTexts[arrow.outcome]].filter(Boolean).join("  ");
}

/** Returns whether the schedule omitted this message and all others of the same broadcast. */
function isLeftOut(arrow, layout) {
  if (arrow.outcome !== "inflight" || arrow.origin?.why === undefined) return false;
  const together = (other) => other.origin?.step === arrow.origin.step && other.name === arrow.name;
  return !layout.run.arrows.some((other) => other.outcome !== "inflight" && together(other));
}

function isLostAtSender(arrow) {
  return arrow.outcome === "lost" && arrow.end.nodeIndex === arrow.from;
}

/** Computes the coordinates of an arrow's two ends. */
function pathOf(arrow, layout, x0, x1) {
  const right = Math.sign(x1 - x0);
  const start = layout.rowAt(arrow.origin);
  const end = layout.rowAt(arrow.end);
  const half = layout.line * 0.7;
  let [y0, y1] = [start?.y, end?.y];
  if (arrow.outcome === "inflight") {
    return { x0: x0 + right * 4, y0, x1: x0 + (x1 - x0) * 0.35, y1: y0 + half };
  }
  y0 ??= y1 - (arrow.origin ? half : 0);
  if (isLostAtSender(arrow)) {
    y1 ??= y0;
    // End between two lifelines, because a cross on a lifeline would look like an event of that node.
    const columns = Math.round(Math.abs(x1 - x0) / layout.column);
    const length = (Math.floor(columns / 2) + 0.5) * layout.column;
    return { x0: x0 + right * 4, y0, x1: x0 + right * length, y1: Math.max(y1, y0 + half * 0.6) };
  }
  y1 ??= y0 + half;
  // End the arrow just before the receiver's marker.
  const length = Math.hypot(x1 - x0, y1 - y0) || 1;
  const short = arrow.outcome === "lost" ? 9 : 6;
  return { x0: x0 + right * 2, y0, x1: x1 - ((x1 - x0) / length) * short, y1: y1 - ((y1 - y0) / length) * short };
}

function head({ x0, y0, x1, y1 }) {
  const length = Math.hypot(x1 - x0, y1 - y0) || 1;
  const [dx, dy] = [(x1 - x0) / length, (y1 - y0) / length];
  const point = (back, aside) => `${x1 - dx * back + dy * aside},${y1 - dy * back - dx * aside}`;
  return s("polygon", { class: "tip", points: `${point(-1.5, 0)} ${point(7, 3.6)} ${point(7, -3.6)}` });
}

function cross(x, y, size) {
  return s("path", { class: "cross", d: `M${x - size},${y - size}L${x + size},${y + size}M${x - size},${y + size}L${x + size},${y - size}` });
}

/** Labels an arrow near its receiver, so that the labels of a broadcast are in different columns. */
function labelOf(arrow, path, layout, classes) {
  if (layout.line < 18) return null;
  if (isLeftOut(arrow, layout)) {
    const right = path.x1 > path.x0;
    const description = `${clean(arrow.name ?? "")} (${clean(arrow.origin.why)})`;
    return s("text", { class: `label ${classes}`, x: path.x1 + (right ? 4 : -4), y: path.y1 + 4, "text-anchor": right ? "start" : "end" }, description);
  }
  if (arrow.outcome === "inflight") return null;
  const available = Math.abs(path.x1 - path.x0) - 14;
  const name = clean(arrow.name ?? "");
  const body = arrow.message?.summary ?? "";
  const whole = body && body.length <= 12 ? `${name} ${body}` : name;
  const text = [whole, name].find((text) => text.length * CHAR_WIDTH <= available);
  if (!text) return null;
  const right = path.x1 > path.x0;
  const slope = (path.y1 - path.y0) / Math.max(1, Math.abs(path.x1 - path.x0));
  // Put the label above a nearly horizontal arrow, and below a steep one.
  const y = slope < 0.3 ? path.y1 - 6 - slope * (10 + (text.length * CHAR_WIDTH) / 2) : path.y1 + 7;
  return s("text", { class: `label ${classes}`, x: path.x1 + (right ? -11 : 11), y, "text-anchor": right ? "end" : "start" }, text);
}

/** Drops labels that would overlap another. The row descriptions still name those messages. */
function withoutOverlaps(labels) {
  const isSelected = (label) => label.classList.contains("on");
  const taken = [];
  const fits = (label) => {
    const [x, y] = [Number(label.getAttribute("x")), Number(label.getAttribute("y"))];
    const width = label.textContent.length * MAX_CHAR_WIDTH;
    const left = label.getAttribute("text-anchor") === "end" ? x - width : x;
    if (taken.some((other) => Math.abs(other.y - y) < MAX_LABEL_HEIGHT && left < other.left + other.width && other.left < left + width)) return false;
    taken.push({ left, width, y });
    return true;
  };
  return [...labels.filter(isSelected), ...labels.filter((label) => !isSelected(label))].filter(fits);
}

/** Draws the markers of a row on the lifelines. */
function marksOf(row, layout, highlights) {
  return row.steps.map((step) => {
    const x = layout.x[step.node];
    const events = step.events.filter((event) => highlights.shown.has(event));
    if (x === undefined || events.length === 0) return null;
    const selected = highlights.selected?.step === step.index;
    const dim = isDim(step.events, highlights);
    const marked = markEvent(events);
    const has = (kind) => events.some((event) => event.kind === kind);
    const disk = has("sync") ? "synced" : has("write") ? "volatile" : undefined;
    const transform = `translate(${x} ${row.y}) scale(${markerScale(layout)})`;
    return s("g", { class: ["mark", `mark-${marked.kind}`, selected && "on", dim && "dim"].filter(Boolean).join(" "), transform, "data-event": events[0].index },
      s("title", {}, events.filter((event) => event.kind !== "state").map((event) => describeEvent(event, layout.run)).join("\n")),
      selected && s("circle", { class: "ring", r: 9 }),
      symbolOf(marked, 0, 0),
      disk && s("rect", { class: `disk ${disk}`, x: 7, y: 2, width: 6, height: 6, rx: 1 }));
  });
}

/** Returns the factor by which markers are scaled down in low rows. */
function markerScale(layout) {
  return Math.max(0.3, Math.min(1, layout.line / 18));
}

/** Picks the most important event of a step, which determines its marker. */
function markEvent(events) {
  return events.find((event) => event.kind === "violation") ?? events.find((event) => event.kind === "output") ?? events[0];
}

function symbolOf(event, x, y) {
  switch (event.kind) {
    case "crash":
      return cross(x, y, 6);
    case "drop":
      return null;
    case "violation":
      return s("path", { class: "sign", d: `M${x},${y - 8}L${x + 8},${y + 6}L${x - 8},${y + 6}Z` });
    case "output":
      return s("path", { class: "sign", d: `M${x},${y - 7}L${x + 7},${y}L${x},${y + 7}L${x - 7},${y}Z` });
    case "start":
    case "restart":
    case "resume":
      return s("path", { class: "sign", d: `M${x - 7},${y}H${x + 7}` });
    case "pause":
      return s("path", { class: "sign", d: `M${x - 3},${y - 5}V${y + 5}M${x + 3},${y - 5}V${y + 5}` });
    case "timer":
      return [s("circle", { class: "sign", cx: x, cy: y, r: 5.5 }), s("path", { class: "hands", d: `M${x},${y - 3.5}V${y}H${x + 2.5}` })];
    case "note":
      return s("text", { class: "sign", x, y: y + 7, "text-anchor": "middle" }, "*");
    default:
      return s("circle", { class: "sign", cx: x, cy: y, r: 4.5 });
  }
}
