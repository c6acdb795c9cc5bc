// Text descriptions of events.

const VERBS = {
  timer: "timer", start: "starts", restart: "restarts", crash: "crashes", pause: "pauses", resume: "resumes", output: "output",
  note: "note", fault: "fault", write: "writes", sync: "syncs", duplicate: "duplicated", drop: "lost", state: "state",
};

/** Describes a step as a list of phrases, each of the form `{event, verb, name, details, style}`. */
function phrasesOf(step, run, shown) {
  const seen = step.events.filter((event) => shown === undefined || shown.has(event));
  // An immediate loss or duplication is recorded between two sends of a broadcast. Move it to the end, so
  // that the broadcast remains one phrase.
  const isNetworkEvent = (event) => event.kind === "drop" || event.kind === "duplicate";
  const events = [...seen.filter((event) => !isNetworkEvent(event)), ...seen.filter(isNetworkEvent)];
  const phrases = [];
  for (const event of events) {
    const before = phrases.at(-1);
    if (event.kind === "send" && before?.broadcast && sameMessage(before.event, event)) {
      before.receivers.push(receiverOf(event));
      before.laterSends.push(event);
      continue;
    }
    phrases.push(phraseOf(event, run));
  }
  return phrases.filter((phrase) => phrase !== null);
}

function sameMessage(one, other) {
  return one.name === other.name && JSON.stringify(one.body) === JSON.stringify(other.body);
}

function phraseOf(event, run) {
  const name = clean(run.nameOf(event) ?? "");
  const why = event.why === undefined ? "" : clean(event.why);
  const because = why === "" ? "" : `(${why})`;
  const body = run.summaryOf(event);
  const part = (verb, details, style = event.kind) => ({ event, verb, name: "", details, style });
  switch (event.kind) {
    case "state":
      return null;
    case "send":
      return { event, verb: "sends", name: name || "message", details: body, brief: "", style: "send", broadcast: true, receivers: [receiverOf(event)], laterSends: [] };
    case "deliver":
      return { event, verb: "receives", name: name || "message", details: `${body} from ${clean(event.peer ?? "?")}`.trim(), brief: body, style: "deliver" };
    case "drop":
      return { event, verb: "✕ loses", name: name || "message", details: [lostPeer(event), because].filter(Boolean).join(" "), style: "bad" };
    case "duplicate":
      return { event, verb: "network duplicates", name: name || "message", details: `to ${clean(event.peer ?? "?")} ${because}`.trim(), style: "fault" };
    case "start":
      return part("starts", "", "timer");
    case "timer":
      return { event, verb: "timer", name, details: because, style: "timer" };
    case "violation":
      return part("VIOLATION", clean(event.why ?? event.name ?? ""), "bad");
    case "partition":
    case "heal":
      return part(event.kind === "heal" ? "healed:" : "", describeFault(event), "fault");
    case "fault":
      return part("", [event.nodeIndex < 0 ? describeFault(event) : `${name} ${because}`].join(" "), "fault");
    case "crash":
      return part("✕ crashes", because, "bad");
    case "note":
      return part("", why, "note");
    case "output":
      return part("outputs", [name, body].filter(Boolean).join(" "), "output");
    case "write":
    case "sync":
      // An async program's write describes its operation on files, unless it is internal.
      if (why !== "") return part("", why === "internal" ? `${event.kind} ${because}` : why, "disk");
      return part(event.kind === "write" ? "writes" : "syncs", [name, body].filter(Boolean).join(" "), "disk");
    default:
      return part(VERBS[event.kind] ?? event.kind, [name, body, because].filter(Boolean).join(" "), "fault");
  }
}

/** Names the receiver of a send, with the reason if the schedule omitted the delivery. */
function receiverOf(event) {
  const peer = clean(event.peer ?? "?");
  return event.why === undefined ? peer : `${peer} (${clean(event.why)})`;
}

/** Names the other end of a lost message, relative to the node that recorded the loss. */
function lostPeer(event) {
  const { message } = event;
  if (!message || message.to < 0) return "";
  return event.nodeIndex === message.to ? `from ${clean(event.peer ?? "?")}` : `to ${clean(event.peer ?? "?")}`;
}

/** Formats a phrase as plain text. */
function textOfPhrase(phrase) {
  const receivers = phrase.receivers ? `→ ${phrase.receivers.join(" ")}` : "";
  return [phrase.verb, phrase.name, phrase.details, receivers].filter(Boolean).join(" ");
}

/** Describes an event in one sentence, for the side panel's title, screen readers and ShiViz. */
function describeEvent(event, run) {
  if (event.kind === "state") return `${clean(event.node ?? "?")} has a new state`;
  const phrase = phraseOf(event, run);
  return [clean(event.node ?? ""), textOfPhrase(phrase)].filter(Boolean).join(" ");
}
