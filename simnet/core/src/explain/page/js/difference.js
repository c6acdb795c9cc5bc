// The changes of a step to a node's state.

/**
 * The fields of both states, in their order.
 * @returns {{path: string, before?: string, after?: string, changed: boolean}[]}
 */
function difference(before = [], after = []) {
  const [one, other] = [new Map(before), new Map(after)];
  // A field that opens up, `accepted` to `accepted.value`, stands where it stood.
  const paths = [...new Set([...other.keys(), ...one.keys()])];
  const first = (path) => path.split(".")[0];
  const order = [...new Set(paths.map(first))];
  paths.sort((a, b) => order.indexOf(first(a)) - order.indexOf(first(b)));
  return paths.map((path) => ({
    path,
    before: one.get(path),
    after: other.get(path),
    changed: one.get(path) !== other.get(path),
  }));
}
