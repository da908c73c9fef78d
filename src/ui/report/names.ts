/** Finds the names of all nodes that a report mentions, including former members. */
import { causeOf } from "./causes";
import type { NodeRecords } from "./data";
import { peerOf } from "./runs";

export function findNames(
  nodes: readonly Pick<NodeRecords, "id" | "name" | "transitions">[],
): ReadonlyMap<number, string> {
  const all = nodes.flatMap(({ transitions }) => transitions).sort((a, b) => a.wall_ms - b.wall_ms);
  const recorded = all.flatMap((one) => Object.entries(causeOf(one, "members")?.names ?? {}));
  const names = new Map([
    ...recorded.map(([id, name]) => [Number(id), name] as const),
    ...nodes.flatMap(({ id, name }) => (name === null ? [] : [[id, name] as const])),
  ]);
  // Earlier releases record no names, but a replaced member had the name of its successor.
  for (const one of all.toReversed()) {
    const [oldId, name] = [causeOf(one, "replaced")?.node, names.get(peerOf(one))];
    if (oldId !== undefined && name !== undefined && !names.has(oldId)) names.set(oldId, name);
  }
  return names;
}
