// The side panel: the selected event, its step, each node's state before and after, and its message.

/**
 * @param {Run} run
 * @param {object} event
 * @param {Page} page
 */
function inspect(run, event, page) {
  if (!event) return [h("p", { class: "hint" }, "This run has no events.")];
  return [title(run, event, page), violationPart(run, event), stepPart(run, event, page), statePart(run, event), messagePart(run, event, page), clockPart(run, event)];
}

function title(run, event, page) {
  return h("header", {},
    h("p", { class: "where" }, `${run.clock.show(event.at)} · event ${(page.positionOf.get(event) + 1).toLocaleString("en")} of ${page.layout.shown.length.toLocaleString("en")}`),
    h("h2", { id: "event-title" }, h("bdi", {}, event.kind === "violation" ? `Invariant violated${event.node === undefined ? "" : ` at ${clean(event.node)}`}` : withNodeNames(describeEvent(event, run), run))));
}

function violationPart(run, event) {
  // The first violation is already shown at the top of the page.
  if (event.kind !== "violation" || event === run.violation) return null;
  return section("Invariant", "rule-part", h("p", {}, clean(event.why ?? event.name ?? "")), event.facts.map(([name, value]) => h("p", { class: `value value-${name === "got" ? "got" : "other"}` }, h("b", {}, `${name} `), value)));
}

function messagePart(run, event, page) {
  const { message } = event;
  const body = run.bodyOf(event);
  if (!message) return body === undefined || event.kind === "violation" ? null : section("Body", "body-part", bodyElement(body));
  const link = (other, description) => h("button", { type: "button", class: "link", disabled: other === event, onclick: () => page.go(other) }, description);
  const ends = message.ends.map((end) => {
    const took = message.send ? `, after ${formatDuration(end.at - message.send.at)}` : "";
    const description = end.kind === "drop" ? `lost ${run.clock.show(end.at)}${end.why ? `: ${clean(end.why)}` : ""}` : `delivered ${run.clock.show(end.at)}${took}`;
    return link(end, description);
  });
  const path = [message.send && link(message.send, `sent ${run.clock.show(message.send.at)}`), message.copies.map((copy) => link(copy, `duplicated ${run.clock.show(copy.at)}`)), ends];
  const name = (nodeIndex) => h("bdi", {}, clean(run.nodes[nodeIndex] ?? "?"));
  return section("Message", "message-part",
    h("p", { class: "envelope" }, h("b", { class: `name ${colorOf(message.name, run)}` }, clean(message.name ?? "message")), " ", name(message.from), " → ", name(message.to)),
    h("p", { class: "path" }, path.flat().filter(Boolean).flatMap((step, at) => [at > 0 ? " → " : "", step]),
      message.ends.length === 0 && h("span", { class: "dim" }, " → still in flight at the end")),
    body === undefined ? h("p", { class: "dim" }, "no fields") : bodyElement(body));
}

/** Shows a body as indented JSON. */
function bodyElement(body) {
  return h("pre", { class: "body", tabindex: "0", role: "group", "aria-label": "body" }, JSON.stringify(body, null, 2));
}

/** Lists all that happens in the event's step. A broadcast takes one line. */
function stepPart(run, event, page) {
  const phrases = phrasesOf(run.stepOf(event), run);
  if (phrases.length < 2 && !(phrases[0]?.receivers?.length > 1)) return null;
  return section("In this step", "step-part", h("ol", { class: "step" }, phrases.map((phrase) => {
    const isHere = phrase.event === event || phrase.laterSends?.includes(event);
    return h("li", { class: isHere ? "here" : "" },
      h("button", { type: "button", class: "link", disabled: isHere, onclick: () => page.go(phrase.event) }, withNodeNames(textOfPhrase(phrase), run)));
  })));
}

/** Shows the state of each node before and after the step, with changes highlighted. */
function statePart(run, event) {
  const step = run.cause(event);
  if (!run.states.some((known) => known.length > 0)) return null;
  const actor = step.node;
  const nodeIndices = run.nodes.map((_, nodeIndex) => nodeIndex).filter((nodeIndex) => run.states[nodeIndex].length > 0);
  nodeIndices.sort((one, other) => Number(other === actor) - Number(one === actor));
  const nodes = nodeIndices.map((nodeIndex) => nodeRows(run, nodeIndex, step));
  const what = event.kind === "violation" ? "the violating step" : "this step";
  const nameLength = Math.max("node".length, ...nodeIndices.map((nodeIndex) => run.nodes[nodeIndex].length));
  return section("State of each node", "state-part",
    h("table", { class: "states", style: `--name-length:${nameLength}` },
      h("thead", {}, h("tr", {}, h("th", { scope: "col" }, "node"), h("th", { scope: "col" }, `before ${what}`), h("th", { scope: "col" }, "after"))),
      nodes));
}

function nodeRows(run, nodeIndex, step) {
  const name = clean(run.nodes[nodeIndex]);
  const { before, after } = run.around(nodeIndex, step);
  const row = (classes, ...cells) => h("tr", { class: classes }, ...cells);
  if (isSame(before, after)) {
    return h("tbody", { class: "same", "data-node": name },
      row("", h("th", { scope: "row" }, h("bdi", {}, name)), h("td", { colspan: 2 }, stateSummary(after, run))));
  }
  const fields = after?.down ? [] : difference(before?.fields, after?.fields);
  const marked = before?.down || after?.down ? [row("", h("th", { scope: "row" }, h("bdi", {}, name)), crashCell(before, "down; state before the crash:", (summary) => withNodeNames(summary, run)), crashCell(after, "down", () => "up again"))] : [];
  // The changed fields come first, so that a small screen shows them without scrolling.
  const changed = fields.filter((field) => field.changed).map(({ path, before, after }, at) => row("changed",
    h("th", { scope: "row" }, h("bdi", { class: (at > 0 || marked.length > 0) && "unseen" }, name)),
    changeCell(path, before, "del", run), changeCell(path, after, "ins", run)));
  const unchanged = fields.filter((field) => !field.changed).map(({ path, after }) => (path === "" ? after : `${path}=${after}`));
  const rest = unchanged.length > 0 && row("", h("td", {}), h("td", { colspan: 2 }, h("span", { class: "field" }, "unchanged: "), withNodeNames(unchanged.join(" "), run)));
  return h("tbody", { class: "differs", "data-node": name }, marked, changed, rest);
}

/** Creates the table cell for the old value (`del`) or the new value (`ins`) of a field. */
function changeCell(path, value, tag, run) {
  if (value === undefined) return h("td", { class: tag }, h("span", { class: "dim" }, "–"));
  return h("td", { class: tag }, path !== "" && h("span", { class: "field" }, `${path}: `), h(tag, {}, withNodeNames(value, run)));
}

function isSame(one, other) {
  const text = (state) => JSON.stringify([state?.summary, state?.down]);
  return one === other || text(one) === text(other);
}

/** Creates the table cell for a node that crashed or restarted. */
function crashCell(state, down, otherwise) {
  if (!state?.down) return h("td", {}, state ? otherwise(state.summary) : "");
  return h("td", { class: "is-bad" }, down);
}

/** Formats a state on one line. */
function stateSummary(state, run) {
  if (!state) return h("span", { class: "dim" }, "not known yet");
  return state.down ? h("span", { class: "is-bad" }, "down") : withNodeNames(state.summary, run);
}

/** Shows the vector clock: the number of each node's events in this event's causal past. */
function clockPart(run, event) {
  if (!event.clock) return null;
  const entries = event.clock.map((ticks, nodeIndex) => h("span", {}, `${clean(run.nodes[nodeIndex] ?? "?")} `, h("b", {}, ticks)));
  return h("details", { class: "part", id: "clock-part" }, h("summary", {}, "Vector clock"), h("p", { class: "clock" }, entries));
}

function section(name, id, ...children) {
  return h("section", { class: "part", id }, h("h3", {}, name), ...children);
}
