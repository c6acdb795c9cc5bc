// The page header: the violation, and information about the run.

/** Fills the header with the details of the current run. */
function describe(page) {
  const { run, data } = page;
  const { raw } = run;
  // A description such as "broadcast on 5 nodes" does not count clients and services, so a total would contradict it.
  const nodes = /\d node/.test(raw.run) ? "" : count(run.nodes.length, "node");
  const facts = [raw.lab, data.test, `seed ${raw.seed}`, `world ${raw.world}`, nodes, count(eventCount(run), "event"), run.clock.show(run.events.at(-1)?.at ?? 0), ...(raw.commit ? [`commit ${raw.commit}`] : [])];
  byId("what").textContent = facts.filter(Boolean).map(clean).join(" · ");
  if (raw.before + raw.after > 0) byId("what").append(h("b", {}, ` · truncated: the trace file has ${count(raw.before, "earlier event")} and ${count(raw.after, "later event")}`));
  if (run.idle.size > 0) byId("what").append(` · not drawn: ${count(run.idle.size, "idle node")}`);
  byId("search").placeholder = `Search: ${exampleQuery(run)}`;
  byId("scenario").hidden = !raw.run;
  byId("scenario-text").textContent = raw.run;
  byId("replay").hidden = !data.replay;
  byId("command").textContent = byId("command").title = data.replay ?? "";
  byId("to-violation").hidden = !run.violation;
  byId("runs").hidden = page.runs.length < 2;
  byId("runs").replaceChildren(...page.runs.map((one) => h("button", {
    type: "button", id: `run-${one.label}`, "aria-pressed": String(one === run), title: `${count(eventCount(one), "event")} (o)`, onclick: () => page.choose(one),
  }, `${one.label === "shortened" ? "Shrunk" : "Original"} (${eventCount(one).toLocaleString("en")})`)));
  byId("removed").hidden = !(raw.removed?.length > 0);
  byId("removed-list").replaceChildren(...(raw.removed ?? []).map((line) => h("li", {}, clean(line))));
  if (raw.broken) showViolation(raw.broken);
}

/** Counts the events that the user can select, as the side panel does. A new state is part of its step. */
function eventCount(run) {
  const unfiltered = new Filter();
  return run.events.filter((event) => unfiltered.shows(event, run)).length;
}

/** Returns a query that finds the run's first message. */
function exampleQuery(run) {
  const send = run.events.find((event) => event.kind === "send" && event.name && event.node);
  return send ? clean(`${send.name} node:${send.node}`).toLowerCase() : "kind:start";
}

/** Shows the current run's violation. The static HTML has that of the first run. */
function showViolation({ rule, facts }) {
  const heading = byId("rule");
  if (!heading) return;
  heading.textContent = withoutBidiControls(rule);
  byId("verdict").querySelector(".facts").replaceChildren(...facts.map(([name, value]) => {
    const [first, ...more] = withoutBidiControls(value).split("\n");
    const rest = more.length > 0 && h("span", { class: "more" }, more.join("\n"));
    return h("div", { class: `fact fact-${name === "expected" || name === "got" ? name : "other"}` }, h("dt", {}, withoutBidiControls(name)), h("dd", {}, first, rest));
  }));
}
