/** Counts the live data in a heap snapshot by what holds it, so that a failure names the leak. */

export interface Amount {
  readonly objects: number;
  readonly bytes: number;
}
/** By class and holder, such as `Object in #recent`. */
export type Census = ReadonlyMap<string, Amount>;

/** A snapshot has no edges to the entries of a collection. */
export const UNNAMED_HOLDER = "a Map, a Set or the runtime";
const NOTHING: Amount = { objects: 0, bytes: 0 };
/** Compiled code and object shapes, which the engine adds and discards as functions become hot. */
const ENGINE_CLASS = /CodeBlock|Executable|^Structure|RareData|^(Symbol|Property)Table|Enumerator/;
/** The references with which the probe tracks collections. A node has none of its own. */
const PROBE_CLASS = "WeakRef";

/** A node is `id, bytes, class, flags`, and an edge is `from, to, type, name`. */
type Row = [number, number, number, number];
const toRows = (values: readonly number[]): Row[] =>
  Array.from({ length: values.length / 4 }, (_, at) => values.slice(4 * at, 4 * at + 4) as Row);

/**
 * An object's holder is the nearest property or variable that leads to it. Among several, it is the
 * first in alphabetical order, because the order of edges differs between snapshots.
 */
function findHolders(snapshot: Bun.HeapSnapshot, ids: ReadonlySet<number>): Map<number, string> {
  const edges = toRows(snapshot.edges).filter(([from, to]) => ids.has(from) && ids.has(to));
  const named = edges.filter(([, , type]) =>
    /Property|Variable/.test(snapshot.edgeTypes[type] ?? ""),
  );
  // The names that the rounds make up differ only in their digits.
  const byName = Map.groupBy(named, ([, , , name]) =>
    String(snapshot.edgeNames[name]).replace(/\d+/g, "N"),
  );
  const bySource = Map.groupBy(edges, ([from]) => from);
  const holders = new Map<number, string>();
  const assign = (holder: string, held: readonly Row[] = []) => {
    for (const [, to] of held) if (!holders.has(to)) holders.set(to, holder);
  };
  for (const name of [...byName.keys()].sort()) assign(name, byName.get(name));
  for (const [id, holder] of holders) assign(holder, bySource.get(id));
  return holders;
}

export function takeCensus(snapshot: Bun.HeapSnapshot): Census {
  const nodes = toRows(snapshot.nodes)
    .map(([id, bytes, type]) => ({ id, bytes, type: String(snapshot.nodeClassNames[type]) }))
    .filter(({ type }) => !ENGINE_CLASS.test(type) && type !== PROBE_CLASS);
  const ids = new Set(nodes.map(({ id }) => id));
  const holders = findHolders(snapshot, ids);
  // Constants are discarded with their code, which would hide a leak of as many strings.
  const constants = new Set(
    toRows(snapshot.edges).flatMap(([from, to]) => (ids.has(from) ? [] : [to])),
  );
  const data = nodes.filter(({ id }) => holders.has(id) || !constants.has(id));
  const groups = Map.groupBy(
    data,
    ({ id, type }) => `${type} in ${holders.get(id) ?? UNNAMED_HOLDER}`,
  );
  return new Map(
    [...groups].map(([name, all]) => [name, sum(all.map(({ bytes }) => ({ objects: 1, bytes })))]),
  );
}

export const sum = (amounts: Iterable<Amount>): Amount =>
  [...amounts].reduce(
    (a, b) => ({ objects: a.objects + b.objects, bytes: a.bytes + b.bytes }),
    NOTHING,
  );

export function subtract(after: Census, before: Census): Census {
  const growth = new Map(after);
  for (const [name, { bytes, objects }] of before)
    growth.set(name, sum([after.get(name) ?? NOTHING, { objects: -objects, bytes: -bytes }]));
  return growth;
}
