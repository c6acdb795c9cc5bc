// Keeps the keyboard focus when the page redraws itself.

function canHaveFocus(element) {
  return Boolean(element) && !element.disabled && element.getClientRects().length > 0;
}

/**
 * Calls `redraw`. If that removes, hides or disables the focused element, the focus moves to the first usable one of
 * the elements that `successors` returns, or else to the diagram.
 */
function keepingFocus(redraw, successors = () => []) {
  const focused = document.activeElement;
  redraw();
  if (focused === document.body || focused === byId("scroller") || canHaveFocus(focused)) return;
  const replacement = focused.id === "" ? null : byId(focused.id);
  [replacement, ...successors(), byId("scroller")].find(canHaveFocus)?.focus();
}
