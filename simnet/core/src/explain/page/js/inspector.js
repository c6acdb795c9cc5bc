// The side panel: the selected event, its message, each node's state before and after, and its step.

/**
 * @param {Run} run
 * @param {object} event
 * @param {{go: (event: object) => void, position: number, count: number}} page `event` is at `position` among `count` shown events
 */
function inspect(run, event, page) {
  if (!event) return [h("p", { class: "hint" }, "This run has no events.")];
  return [title(run, event, page), violationPart(run, event), messagePart(run, event, page), statePart(run, event), stepPart(run, event, page), clockPart(run, event)];
}

function title(run, event, page) {
  return h("header", {},
    h("p", { class: "where" }, `${run.clock.show(event.at)} · event ${(page.position + 1).toLocaleString("en")} of ${page.count.toLocaleString("en")}`),
    h("h2", { id: "event-title" }, h("bdi", {}, event.kind === "violation" ? `Invariant violated${event.node === undefined ? "" : ` at ${clean(event.node)}`}` : describeEvent(event, run))));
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
  return h("pre", { class: "body", tabindex: "0", "aria-label": "body" }, JSON.stringify(body, null, 2));
}

/** Lists the events of the same step, in order. */
function stepPart(run, event, page) {
  const step = run.stepOf(event);
  const events = step.events.filter((other) => !ROWLESS_KINDS.has(other.kind));
  if (events.length < 2) return null;
  return section("In this step", "step-part", h("ol", { class: "step" }, events.map((other) =>
    h("li", { class: other === event ? "here" : "" },
      h("button", { type: "button", class: "link", disabled: other === event, onclick: () => page.go(other) }, textOfPhrase(phraseOf(other, run)))))));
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
      row("", h("th", { scope: "row" }, h("bdi", {}, name)), h("td", { colspan: 2 }, stateSummary(after))));
  }
  const changes = after?.down ? [] : difference(before?.fields, after?.fields);
  const cell = (path, value, changed, tag) => h("td", { class: changed ? tag : "" }, value === undefined ? h("span", { class: "dim" }, "–") :
    [path !== "" && h("span", { class: "field" }, `${path}: `), changed ? h(tag, {}, value) : value]);
  const marked = before?.down || after?.down ? [row("", h("th", { scope: "row" }, h("bdi", {}, name)), crashCell(before, "down; state before the crash:", (summary) => summary), crashCell(after, "down", () => "up again"))] : [];
  const rows = changes.map(({ path, before, after, changed }, at) => row(changed ? "changed" : "",
    h("th", { scope: "row" }, at === 0 && marked.length === 0 ? h("bdi", {}, name) : "", changed && h("span", { class: "dot", title: "changed" }, " ●")),
    cell(path, before, changed, "del"), cell(path, after, changed, "ins")));
  return h("tbody", { class: "differs", "data-node": name }, marked, rows);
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
function stateSummary(state) {
  if (!state) return h("span", { class: "dim" }, "not known yet");
  return state.down ? h("span", { class: "is-bad" }, "down") : state.summary;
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
