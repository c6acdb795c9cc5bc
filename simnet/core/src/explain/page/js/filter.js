// Decides which events are shown, and which match the search.

/** Event kinds without a row of their own. A state belongs to the step that produced it. */
const ROWLESS_KINDS = new Set(["state"]);

class Filter {
  constructor() {
    this.nodes = new Set();
    this.kinds = new Set();
    this.names = new Set();
    this.terms = [];
    /** Whether events that do not match the search are hidden instead of dimmed. */
    this.only = false;
  }

  /** Parses a search query, such as `promise node:a1 -kind:drop`. */
  search(text) {
    this.terms = text.toLowerCase().split(/\s+/).filter(Boolean).map((word) => {
      const not = word.length > 1 && word.startsWith("-");
      const [, field, wanted] = /^(?:(node|kind|name):)?(.*)$/s.exec(not ? word.slice(1) : word);
      return { not, field, wanted };
    });
  }

  get searching() {
    return this.terms.length > 0;
  }

  get hiding() {
    return this.nodes.size + this.kinds.size + this.names.size > 0 || (this.only && this.searching);
  }

  /** Whether the event matches the search. */
  finds(event, run) {
    return this.searching && !ROWLESS_KINDS.has(event.kind) && this.terms.every((term) => holds(term, event, run) !== term.not);
  }

  /** Returns whether the event is displayed. A violation always is. */
  shows(event, run) {
    if (ROWLESS_KINDS.has(event.kind)) return event === run.stepOf(event).events[0];
    if (event.kind === "violation") return true;
    const name = run.nameOf(event);
    if (this.nodes.has(event.node) || this.kinds.has(event.kind)) return false;
    if (name !== undefined && this.names.has(name)) return false;
    return !(this.only && this.searching) || this.finds(event, run);
  }
}

function holds(term, event, run) {
  switch (term.field) {
    case "node":
      return [event.node, event.peer].some((name) => name?.toLowerCase() === term.wanted);
    case "kind":
      return event.kind === term.wanted;
    case "name":
      return (run.nameOf(event) ?? "").toLowerCase().includes(term.wanted);
    default:
      return textOf(event, run).includes(term.wanted);
  }
}

/** Returns the lowercase text that a search matches: the event's label, all its fields and the resulting state. */
function textOf(event, run) {
  if (event.text === undefined) {
    const step = run.stepOf(event);
    const states = event === step.events[0] ? step.events.filter((other) => ROWLESS_KINDS.has(other.kind)) : [];
    const whole = event.whole ?? event.message?.send?.whole;
    const parts = [event.kind, event.node, event.peer, run.nameOf(event), event.why, run.summaryOf(event), whole, ...states.map((state) => state.summary)];
    event.text = parts.filter((word) => word !== undefined).join(" ").toLowerCase();
  }
  return event.text;
}
