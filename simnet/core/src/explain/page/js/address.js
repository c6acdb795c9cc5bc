// The page's address holds the selection.

/** Puts the selection into the address, so that it can be shared; the page restores it. */
function remember(page) {
  try {
    history.replaceState(null, "", page.selected ? `#${page.run.label}-${page.selected.index}` : "#");
  } catch {
    // Some browsers do not let a page that is a file do this.
  }
}

/** Selects the event in the address. */
function recall(page, address) {
  const told = /^#(shortened|original)-(\d+)$/.exec(address);
  const run = told && page.runs.find((one) => one.label === told[1]);
  const event = run?.events[Number(told[2])];
  if (!event) return;
  if (run !== page.run) page.choose(run);
  page.go(event, true);
}
