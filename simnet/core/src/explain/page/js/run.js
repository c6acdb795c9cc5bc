// Derives steps, messages, node statuses and faults from a run's events. A step is one row of the diagram: an
// event that a node handles, together with the writes and sends that result.

/** Event kinds that always start a new step. */
const STEP_START_KINDS = new Set([
  "deliver", "timer", "start", "restart", "crash", "pause", "resume", "partition", "heal", "fault", "violation",
]);

/**
 * @typedef {object} Step
 * @property {number} index
 * @property {number} at
 * @property {number} node the index of the node, or -1 for a network event
 * @property {object[]} events in order; the first one triggered the step
 */

/**
 * @typedef {object} Arrow a message from the event `origin` to the event `end`; either may be undefined
 * @property {"delivered"|"again"|"late"|"lost"|"inflight"} outcome
 */

class Run {
  constructor(raw) {
    this.raw = raw;
    this.label = raw.label;
    this.nodes = raw.nodes;
    this.nodeIndices = new Map(raw.nodes.map((name, nodeIndex) => [name, nodeIndex]));
    this.events = raw.events;
    this.clock = new Clock(this.events.reduce((last, event) => Math.max(last, event.at), 0));
    this.events.forEach((event, index) => {
      event.index = index;
      event.nodeIndex = this.nodeIndices.get(event.node) ?? -1;
      event.peerIndex = this.nodeIndices.get(event.peer) ?? -1;
    });
    this.messages = messagesOf(this);
    this.steps = stepsOf(this);
    this.arrows = arrowsOf(this);
    this.statuses = statusesOf(this);
    this.faults = faultsOf(this);
    this.states = statesOf(this);
    this.idOwners = ownersOfIds(this);
    this.violation = this.events.find((event) => event.kind === "violation");
    this.names = namesOf(this);
    this.idle = idleOf(this);
  }

  /** Returns the step that contains `event`. */
  stepOf(event) {
    return this.steps[event.step];
  }

  /**
   * Returns a node's state before and after a step, as `{before, after}`. Each is `{summary, fields}`, or null if
   * it is unknown. A crashed node has `down: true` and its last state before the crash.
   */
  around(nodeIndex, step) {
    const first = step.events[0].index;
    const last = step.events.at(-1).index;
    return { before: this.stateAt(nodeIndex, first - 1), after: this.stateAt(nodeIndex, last) };
  }

  /** Returns the state of a node after the event at `index`, or null if it is unknown. */
  stateAt(nodeIndex, index) {
    const known = this.states[nodeIndex];
    let low = 0;
    let high = known.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (known[middle].index <= index) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? null : known[low - 1];
  }

  /** Returns the step whose state changes are shown for `event`. For a violation, that is the preceding step. */
  cause(event) {
    const step = this.stepOf(event);
    if (event.kind !== "violation" || step.index === 0) return step;
    const before = this.steps[step.index - 1];
    return before.node >= 0 ? before : step;
  }

  /** Returns the event's body, falling back to that of its message. */
  bodyOf(event) {
    return event.body ?? event.message?.body;
  }

  /** Returns the label, or else the body in compact text notation. */
  summaryOf(event) {
    return event.summary ?? event.message?.summary ?? "";
  }

  /** Returns the event's name, falling back to that of its message. */
  nameOf(event) {
    return event.name ?? event.message?.name;
  }
}

/** Groups sends, duplicates, deliveries and losses by message id, and sets `message` on each such event. */
function messagesOf(run) {
  const messages = new Map();
  for (const event of run.events) {
    if (event.id === undefined || !["send", "deliver", "drop", "duplicate"].includes(event.kind)) continue;
    let message = messages.get(event.id);
    if (!message) {
      message = { id: event.id, send: undefined, copies: [], ends: [], from: -1, to: -1, name: event.name, body: undefined };
      messages.set(event.id, message);
    }
    event.message = message;
    message.body ??= event.body;
    message.summary ??= event.summary;
    message.name ??= event.name;
    if (event.kind === "send") message.send ??= event;
    else if (event.kind === "duplicate") message.copies.push(event);
    else message.ends.push(event);
    const [from, to] = endsOf(event, message);
    if (message.from < 0) message.from = from;
    if (message.to < 0) message.to = to;
  }
  return messages;
}

/** Returns the sender and the receiver. A loss may be recorded at either end, so the send is preferred. */
function endsOf(event, message) {
  if (event.kind === "deliver") return [event.peerIndex, event.nodeIndex];
  if (message.from >= 0) return [message.from, message.to];
  return [event.nodeIndex, event.peerIndex];
}

function stepsOf(run) {
  const steps = [];
  let step;
  for (const event of run.events) {
    if (!step || !belongs(event, step)) {
      step = { index: steps.length, at: event.at, node: event.nodeIndex, events: [] };
      steps.push(step);
    }
    step.events.push(event);
    event.step = step.index;
  }
  return steps;
}

/** Whether the event is an effect of this step. */
function belongs(event, step) {
  const lead = step.events[0];
  if (STEP_START_KINDS.has(event.kind) || event.at !== step.at) return false;
  if (["crash", "pause", "partition", "heal", "fault", "violation"].includes(lead.kind)) return false;
  // A message that is lost or duplicated when sent belongs to the sending step. A later loss is its own step.
  if (event.kind === "drop" || event.kind === "duplicate") {
    return event.message?.send !== undefined && event.message.send.step === step.index;
  }
  return event.nodeIndex === step.node && event.nodeIndex >= 0;
}

/** Returns one arrow for each delivery or loss, and one for each message that is still in flight. */
function arrowsOf(run) {
  const arrows = [];
  for (const message of run.messages.values()) {
    const origins = [message.send, ...message.copies].filter(Boolean);
    let delivered = false;
    message.ends.forEach((end, taken) => {
      const origin = origins[Math.min(taken, origins.length - 1)];
      const late = taken >= origins.length && origins.length > 0;
      const outcome = end.kind === "drop" ? "lost" : delivered ? "again" : late ? "late" : "delivered";
      delivered ||= end.kind === "deliver";
      arrows.push({ message, origin, end, outcome, name: message.name, from: message.from, to: message.to });
    });
    if (message.ends.length === 0 && message.send) {
      arrows.push({ message, origin: message.send, end: undefined, outcome: "inflight", name: message.name, from: message.from, to: message.to });
    }
  }
  // A delivery without a message id has no known send, so its arrow is horizontal.
  for (const event of run.events) {
    if (event.kind === "deliver" && !event.message && event.peerIndex >= 0) {
      arrows.push({ message: undefined, origin: undefined, end: event, outcome: "delivered", name: event.name, from: event.peerIndex, to: event.nodeIndex });
    }
  }
  return arrows.filter((arrow) => arrow.from !== arrow.to);
}

/** Returns, for each node, the events at which it becomes up, paused or down. Before its start it is absent. */
function statusesOf(run) {
  const statusAfter = { start: "up", restart: "up", resume: "up", crash: "down", pause: "paused" };
  const statuses = run.nodes.map(() => []);
  for (const event of run.events) {
    const status = statusAfter[event.kind];
    if (status === undefined || event.nodeIndex < 0) continue;
    const known = statuses[event.nodeIndex];
    if (known.length === 0) known.push({ event: undefined, status: event.kind === "start" ? "absent" : event.kind === "restart" ? "down" : "up" });
    known.push({ event, status });
  }
  for (const known of statuses) {
    if (known.length === 0) known.push({ event: undefined, status: "up" });
  }
  return statuses;
}

/** Pairs each network fault with the event that heals it, and assigns it a lane in the margin. */
function faultsOf(run) {
  const faults = [];
  const open = new Map();
  const close = (fault, event) => {
    fault.end = event;
    open.delete(fault.key);
  };
  for (const event of run.events) {
    const key = `${event.name ?? ""} ${event.why ?? JSON.stringify(event.body ?? null)}`;
    if (event.kind === "partition" || (event.kind === "fault" && event.nodeIndex < 0)) {
      const fault = { key, kind: event.kind, description: describeFault(event), begin: event, end: undefined, sides: sidesOf(event, run) };
      open.set(key, fault);
      faults.push(fault);
    } else if (event.kind === "heal") {
      // A heal event that names no fault ends all of them.
      const ends = open.has(key) ? [open.get(key)] : event.name === undefined && event.why === undefined ? [...open.values()] : [];
      ends.forEach((fault) => close(fault, event));
    }
  }
  assignLanes(faults, run.events.length);
  return faults;
}

function describeFault(event) {
  if (event.why) return clean(event.why);
  return clean([event.name ?? event.kind, event.summary ?? ""].join(" ").trim());
}

/** Assigns each fault the first lane that is free at its start. */
function assignLanes(faults, end) {
  const busy = [];
  for (const fault of faults) {
    const until = fault.end?.index ?? end;
    let lane = busy.findIndex((free) => free < fault.begin.index);
    if (lane < 0) lane = busy.length;
    busy[lane] = until;
    fault.lane = lane;
  }
}

/** Returns the node indices on each side of a partition, from the event's body or else its description. */
function sidesOf(event, run) {
  const indexOf = (node) => (typeof node === "number" ? node : (run.nodeIndices.get(node) ?? -1));
  const listed = event.body?.sides ?? event.body;
  if (Array.isArray(listed) && listed.every(Array.isArray)) return listed.map((side) => side.map(indexOf));
  const why = event.why ?? "";
  const isolated = /^isolate (.+)$/.exec(why);
  if (isolated) return [[indexOf(isolated[1])]];
  if (event.kind !== "partition" || !why.includes("|")) return [];
  return [...why.matchAll(/\{([^}]*)\}/g)].map((side) => side[1].split(" ").map(indexOf));
}

/** Returns each node's recorded states, in event order. */
function statesOf(run) {
  const states = run.nodes.map(() => []);
  for (const event of run.events) {
    if (event.nodeIndex < 0) continue;
    if (event.kind === "state") states[event.nodeIndex].push({ index: event.index, summary: event.summary ?? "-", fields: event.fields });
    // Keep the last state before a crash, to compare it with the state after the restart.
    if (event.kind === "crash") states[event.nodeIndex].push({ ...states[event.nodeIndex].at(-1), index: event.index, down: true });
  }
  return states;
}

/** Returns the indices of nodes without events, which are common in shrunk runs. They get no column. */
function idleOf(run) {
  const busy = new Set(run.events.flatMap((event) => [event.nodeIndex, event.peerIndex]));
  return new Set(run.nodes.map((_, nodeIndex) => nodeIndex).filter((nodeIndex) => !busy.has(nodeIndex)));
}

/** Returns the message names, most frequent first. A name's position determines its color. */
function namesOf(run) {
  const counts = new Map();
  for (const message of run.messages.values()) {
    if (message.name !== undefined) counts.set(message.name, (counts.get(message.name) ?? 0) + 1);
  }
  return [...counts.keys()].sort((one, other) => counts.get(other) - counts.get(one));
}
