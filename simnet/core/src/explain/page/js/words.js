// Words: times and names, short enough for a line. Bodies come in words already.

/** The text without control characters, and without those that would reverse the direction of the text around it. */
function clean(text) {
  return String(text).replace(/[\u0000-\u001f\u007f-\u009f\u200e\u200f\u202a-\u202e\u2066-\u2069]/g, " ");
}

/** The text as it is, line feeds included, except for characters that would reverse the direction of the text around it. */
function upright(text) {
  return String(text).replace(/[\u202a-\u202e\u2066-\u2069]/g, "\ufffd");
}

/** How the times of one run are written: all in one unit, so that they can be compared at a glance. */
class Clock {
  constructor(lastMicros) {
    this.unit = lastMicros < 100_000_000 ? "ms" : "s";
  }

  /** A time without its unit: `12.304`. */
  bare(micros) {
    const thousandths = this.unit === "ms" ? micros : Math.floor(micros / 1000);
    return `${Math.floor(thousandths / 1000)}.${String(thousandths % 1000).padStart(3, "0")}`;
  }

  show(micros) {
    return `${this.bare(micros)} ${this.unit}`;
  }
}

/** `1 event`, `2 events`. */
function count(number, one) {
  return `${number.toLocaleString("en")} ${one}${number === 1 ? "" : "s"}`;
}

/** A length of time, roughly: `184 ms`. */
function roughly(micros) {
  if (micros < 1_000) return `${micros} µs`;
  if (micros < 10_000) return `${(micros / 1_000).toFixed(1)} ms`;
  if (micros < 1_000_000) return `${Math.round(micros / 1_000)} ms`;
  return `${(micros / 1_000_000).toFixed(1)} s`;
}
