// The state of the page: the current run, the selection and the scale. Keys and buttons call its methods.

class Page {
  constructor(data) {
    this.data = data;
    this.runs = data.runs.map((raw) => new Run(raw));
    this.view = { scale: "compact", zoom: 1, width: 0 };
    this.causes = false;
    this.drawing = new Drawing((event) => this.go(event));
    this.overview = new Overview(this.drawing);
    this.choose(this.runs[0]);
    // Defer to the next frame, because a layout inside the observer would resize the observed element.
    new ResizeObserver(() => requestAnimationFrame(() => this.resized())).observe(this.drawing.scroller);
  }

  /** Switches to a run, and resets the filter checkboxes. */
  choose(run) {
    this.run = run;
    this.filter = new Filter();
    this.filter.search(byId("search").value);
    this.filter.only = byId("only").checked;
    // Initially select the violation, if there is one.
    this.selected = run.violation ?? run.events[0];
    keepingFocus(() => describe(this));
    fillFilter(this);
    this.relayout(true);
  }

  /** Recomputes the layout after the filter, the scale or the size has changed. */
  relayout(toMiddle = false) {
    this.view.width = this.drawing.scroller.clientWidth;
    this.layout = new Layout(this.run, this.filter, this.view);
    if (this.selected && !this.layout.rowAt(this.selected)) this.selected = this.layout.shown.find((event) => event.index >= this.selected.index) ?? this.layout.shown.at(-1);
    this.positionOf = new Map(this.layout.shown.map((event, position) => [event, position]));
    this.shownSet = new Set(this.layout.shown);
    this.matches = this.layout.shown.filter((event) => this.filter.finds(event, this.run));
    this.found = new Set(this.matches);
    keepingFocus(() => (byId("nothing").hidden = this.layout.shown.length > 0));
    this.drawing.show(this.layout, this.highlights());
    if (this.selected) this.drawing.reveal(this.selected, toMiddle);
    this.overview.invalidate();
    this.refresh();
  }

  /** Returns the selection and search state that drawing needs in addition to the layout. */
  highlights() {
    return {
      selected: this.selected, shown: this.shownSet, found: this.found, searching: this.filter.searching && !this.filter.only,
      past: this.causes && this.selected ? causalPastOf(this.selected, this.run) : undefined,
    };
  }

  /** Redraws everything that depends on the selection. */
  refresh() {
    this.drawing.highlights = this.highlights();
    this.drawing.draw();
    this.overview.scheduleDraw();
    keepingFocus(() => this.fillPanel());
    showMatches(this);
    saveSelection(this);
  }

  /** Shows the selected event in the side panel. */
  fillPanel() {
    const shown = this.layout.shown;
    byId("detail").replaceChildren(...inspect(this.run, this.selected, this).filter(Boolean));
    byId("announcement").textContent = this.selected ? `${describeEvent(this.selected, this.run)}, at ${this.run.clock.show(this.selected.at)}` : "";
    byId("back").disabled = !this.selected || shown[0] === this.selected;
    byId("on").disabled = !this.selected || shown.at(-1) === this.selected;
    byId("other-end").disabled = !this.otherEndOf();
  }

  /** Selects an event. */
  go(event, toMiddle = false) {
    if (!event) return;
    // If the filter hides the target event, clear the filter.
    if (!this.shownSet.has(event)) this.showAll();
    this.selected = event;
    this.drawing.reveal(event, toMiddle);
    this.refresh();
  }

  goTo(position) {
    this.go(this.layout.shown.at(position));
  }

  /** Moves the selection by `by` shown events. A negative value moves backward. */
  step(by) {
    const shown = this.layout.shown;
    const at = this.positionOf.get(this.selected) ?? 0;
    this.go(shown[Math.max(0, Math.min(shown.length - 1, at + by))]);
  }

  /** Moves the selection to the next (1) or previous (-1) step of the same node. */
  stepOnNode(by) {
    const { selected } = this;
    const { shown } = this.layout;
    if (!selected) return;
    const isFirst = (at) => shown[at].nodeIndex === selected.nodeIndex && shown[at].step !== selected.step && shown[at - 1]?.step !== shown[at].step;
    let at = this.positionOf.get(selected) + by;
    while (at >= 0 && at < shown.length && !isFirst(at)) at += by;
    this.go(shown[at]);
  }

  stepLines(by) {
    const row = this.layout.rowAt(this.selected);
    const target = row && this.layout.list[Math.max(0, Math.min(this.layout.list.length - 1, row.index + by))];
    if (target) this.go(target.steps[0].events.find((event) => this.shownSet.has(event)));
  }

  /** Returns the delivery or loss of the selected send, or the send of the selected delivery or loss. */
  otherEndOf() {
    const event = this.selected;
    const message = event?.message;
    return !message ? undefined : event === message.send ? message.ends[0] : message.send;
  }

  otherEnd() {
    this.go(this.otherEndOf());
  }

  /** Selects the next (1) or previous (-1) search match, wrapping around at the ends. */
  match(by) {
    const found = this.matches;
    if (found.length === 0) return;
    const here = this.selected?.index ?? -1;
    const target = by > 0 ? (found.find((event) => event.index > here) ?? found[0]) : (found.findLast((event) => event.index < here) ?? found.at(-1));
    this.go(target);
  }

  search(text) {
    this.filter.search(text);
    this.relayout();
  }

  showAll() {
    this.filter = new Filter();
    byId("search").value = "";
    byId("only").checked = false;
    fillFilter(this);
    this.relayout();
  }

  toggleRun() {
    if (this.runs.length > 1) this.choose(this.runs[(this.runs.indexOf(this.run) + 1) % this.runs.length]);
  }

  scaleTo(scale) {
    this.view.scale = scale;
    for (const name of ["compact", "true"]) byId(`scale-${name}`).setAttribute("aria-pressed", String(name === scale));
    this.relayout(true);
  }

  toggleScale() {
    this.scaleTo(this.view.scale === "compact" ? "true" : "compact");
  }

  zoomTo(zoom) {
    this.view.zoom = Math.max(0.1, Math.min(this.view.scale === "true" ? 40 : 4, zoom));
    this.relayout(true);
  }

  zoomBy(by) {
    this.zoomTo(this.view.zoom * by);
  }

  /** Zooms so that the whole run fits in the viewport, within the zoom limits. */
  fit() {
    const available = this.drawing.scroller.clientHeight - this.drawing.heads.offsetHeight - 2 * TOP_MARGIN;
    this.zoomTo(Math.min(1.6, available / Math.max(1, this.layout.list.length) / ROW_HEIGHT));
  }

  toggleCauses() {
    this.causes = !this.causes;
    byId("causes").setAttribute("aria-pressed", String(this.causes));
    this.refresh();
  }

  resized() {
    if (Math.abs(this.drawing.scroller.clientWidth - this.view.width) > 1) this.relayout();
    else this.drawing.draw();
    this.overview.invalidate();
  }
}
