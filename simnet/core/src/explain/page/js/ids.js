// Shows a node's name beside its ID, in protocols such as Kademlia, whose states refer to nodes by a hash.

/** The form of an ID. A shorter one could not be told from a counter with the same value. */
const NODE_ID = /\b[0-9a-f]{8,}\b/g;

/** Maps each value of the state field `id` to the names of the nodes that have it. */
function ownersOfIds(run) {
  const owners = new Map();
  run.states.forEach((states, nodeIndex) => {
    for (const state of states) {
      const id = state.fields?.find(([path]) => path === "id")?.[1];
      if (id === undefined) continue;
      if (!owners.has(id)) owners.set(id, new Set());
      owners.get(id).add(run.nodes[nodeIndex]);
    }
  });
  return owners;
}

/** Turns `[40243476]` into `[40243476 (n2)]`, if only n2 has that ID. */
function withNodeNames(text, run) {
  return text.replace(NODE_ID, (id) => {
    const names = [...(run.idOwners.get(id) ?? [])];
    return names.length === 1 ? `${id} (${clean(names[0])})` : id;
  });
}
