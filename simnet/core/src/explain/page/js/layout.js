// Computes positions in the diagram: nodes from left to right, and time from top to bottom. In the "compact"
// scale, rows are evenly spaced. In the "true" scale, their distance is proportional to time.

/** The height of a row at zoom 1, in pixels. It has room for two lines of text. */
const ROW_HEIGHT = 34;
/** The margin above the first row, in pixels. */
const TOP_MARGIN = 14;
/** The extra height of a long time gap in the compact scale, in pixels. */
const GAP_HEIGHT = 22;
/** The width in which most descriptions fit, in pixels. Columns give way to it, as long as their arrows have room for names. */
const WHOLE_TEXT_WIDTH = 560;
const LABELED_COLUMN_WIDTH = 76;

class Layout {
  /**
   * @param {Run} run
   * @param {Filter} filter
   * @param {{scale: "compact"|"true", zoom: number, width: number, footer?: number}} view `footer` is blank space below the last row
   */
  constructor(run, filter, view) {
    this.run = run;
    this.view = view;
    this.line = ROW_HEIGHT * view.zoom;
    this.shown = run.events.filter((event) => filter.shows(event, run));
    this.visible = new Set(this.shown);
    this.columns(filter);
    this.rows(filter);
    this.positionRows();
    this.spans = run.arrows.map((arrow) => this.span(arrow));
  }

  /** Computes the x coordinate of each node. */
  columns(filter) {
    const run = this.run;
    this.order = run.nodes.map((_, nodeIndex) => nodeIndex).filter((nodeIndex) => !run.idle.has(nodeIndex) && !filter.nodes.has(run.nodes[nodeIndex]));
    this.lanes = Math.min(6, run.faults.reduce((max, fault) => Math.max(max, fault.lane + 1), 0));
    const widest = this.run.clock.formatNumber(this.run.events.at(-1)?.at ?? 0).length;
    this.gutter = 26 + widest * 7;
    const left = this.gutter + this.lanes * 8 + 8;
    const descriptionWidth = Math.max(250, this.view.width * 0.42);
    const available = this.view.width - left - descriptionWidth;
    const count = Math.max(1, this.order.length);
    const besideWholeText = Math.max(LABELED_COLUMN_WIDTH, (this.view.width - left - WHOLE_TEXT_WIDTH) / count);
    this.column = Math.max(24, Math.min(128, available / count, besideWholeText));
    this.x = run.nodes.map(() => undefined);
    this.order.forEach((nodeIndex, at) => (this.x[nodeIndex] = left + this.column * (at + 0.5)));
    this.left = left;
    this.right = left + this.column * this.order.length;
    this.width = Math.max(this.view.width, this.right + 180);
  }

  /** Assigns steps to rows. Nodes that start at the same time share a row. */
  rows(filter) {
    const { run } = this;
    this.list = [];
    this.rowOf = new Array(run.steps.length).fill(-1);
    const steps = new Set(this.shown.map((event) => event.step));
    for (const step of run.steps) {
      if (!steps.has(step.index)) continue;
      const above = this.list.at(-1);
      const starts = (one) => one.events[0].kind === "start";
      if (above && starts(step) && starts(above.steps[0]) && above.at === step.at) above.steps.push(step);
      else this.list.push({ index: this.list.length, at: step.at, steps: [step], y: 0, pause: 0 });
      this.rowOf[step.index] = this.list.length - 1;
    }
    this.filtered = filter.hiding;
  }

  /** Computes the y coordinate of each row. */
  positionRows() {
    const { list } = this;
    if (this.view.scale === "true") this.placeInTime();
    else {
      const long = this.longPause();
      let y = TOP_MARGIN + this.line / 2;
      list.forEach((row, index) => {
        const waited = index === 0 ? 0 : row.at - list[index - 1].at;
        if (waited >= long) {
          row.pause = waited;
          y += GAP_HEIGHT * Math.min(1, this.view.zoom);
        }
        row.y = y;
        y += this.line;
      });
    }
    this.height = (list.at(-1)?.y ?? 0) + this.line / 2 + TOP_MARGIN + (this.view.footer ?? 0);
  }

  /** Positions the rows in proportion to time, within the same total height as the compact scale. */
  placeInTime() {
    const { list } = this;
    const [first, last] = [list[0]?.at ?? 0, list.at(-1)?.at ?? 0];
    this.perMicro = ((list.length - 1) * this.line) / Math.max(1, last - first);
    for (const row of list) row.y = TOP_MARGIN + this.line / 2 + (row.at - first) * this.perMicro;
  }

  /** Returns the shortest time gap that gets a marker: 4 times the 90th percentile, and at least 5 ms. */
  longPause() {
    const waits = this.list.map((row, index) => (index === 0 ? 0 : row.at - this.list[index - 1].at)).filter((wait) => wait > 0);
    waits.sort((one, other) => one - other);
    const usual = waits[Math.floor(waits.length * 0.9)] ?? Infinity;
    return Math.max(5_000, usual * 4);
  }

  /** Returns the approximate vertical range of an arrow, or `undefined` if it is hidden. */
  span(arrow) {
    if (this.x[arrow.from] === undefined || this.x[arrow.to] === undefined) return undefined;
    const ends = [arrow.origin, arrow.end].filter(Boolean);
    if (!ends.some((event) => this.visible.has(event))) return undefined;
    const heights = ends.map((event) => this.rowAt(event)?.y).filter((y) => y !== undefined);
    return [Math.min(...heights) - this.line, Math.max(...heights) + this.line];
  }

  /** Returns the row of an event, or `undefined` if it is hidden. */
  rowAt(event) {
    const row = event === undefined ? -1 : this.rowOf[event.step];
    return row < 0 ? undefined : this.list[row];
  }

  /** Returns the y coordinate of an event. If its row is hidden, that of the next visible row is used. */
  y(event) {
    const row = this.rowAt(event);
    if (row) return row.y;
    for (let step = event.step + 1; step < this.rowOf.length; step++) {
      if (this.rowOf[step] >= 0) return this.list[this.rowOf[step]].y;
    }
    return this.height;
  }

  /** Returns the index of the first row at or below `y`. */
  firstRow(y) {
    let low = 0;
    let high = this.list.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.list[middle].y < y) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the row nearest to `y`. */
  nearest(y) {
    const below = this.firstRow(y);
    const [one, other] = [this.list[below - 1], this.list[below]];
    if (!one || !other) return one ?? other;
    return y - one.y <= other.y - y ? one : other;
  }
}
