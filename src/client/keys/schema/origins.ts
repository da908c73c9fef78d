/**
 * Finds the stored object that each object of a function's result came from.
 *
 * Nothing is matched by similarity. An object is a stored one if it is the very object that the
 * function got, a spread that a probe has recognized, or the whole value. After a probe, an object
 * is also matched by a unique `id`, so that it can be a clone.
 */
import type { Probe } from "./probe";
import {
  type Container,
  fieldOf,
  isContainer,
  lengthOf,
  type Part,
  type Path,
  pathKey,
  type Reading,
  textOf,
} from "./reading";

/** An object or array of the result. */
export interface ResultNode {
  readonly value: Container;
  readonly path: Path;
  readonly children: Map<string, ResultNode>;
  /** Empty if it is unknown. `{ ...a, ...b }` has two. */
  origins: readonly Part[];
  /** Set for a whole value that is only assumed to come from the stored one. */
  isAssumed?: true;
}

export class Origins {
  readonly box: ResultNode;
  readonly nodes: ResultNode[] = [];
  /** The stored objects and arrays that no node has as its origin. */
  readonly gone: Set<Part>;

  constructor(
    private readonly reading: Reading,
    result: unknown,
    probe: Probe | null,
  ) {
    this.gone = new Set(reading.parts.values());
    this.box = this.visit({ value: result }, [], []);
    if (probe) this.matchSpreads(probe.findSpreads(result));
    this.assign(this.box, reading.parts.get(reading.box));
    const whole = this.box.children.get("value");
    if (whole?.origins.length === 0 && !Array.isArray(whole.value)) {
      if (!Array.isArray(reading.output)) this.assign(whole, reading.parts.get(reading.output));
      whole.isAssumed = true;
    }
    if (probe) this.matchIds();
  }

  private visit(value: Container, path: Path, ancestors: object[]): ResultNode {
    const node: ResultNode = { value, path, children: new Map(), origins: [] };
    this.nodes.push(node);
    const part = this.reading.parts.get(value);
    if (part && (!Array.isArray(value) || hasItemsInPlace(value, part))) this.assign(node, part);
    ancestors.push(value);
    for (const [name, field] of Object.entries(value)) {
      // `storable` reports a cycle.
      if (!isContainer(field) || ancestors.includes(field)) continue;
      node.children.set(name, this.visit(field, [...path, name], ancestors));
    }
    ancestors.pop();
    return node;
  }

  private matchSpreads(spreads: ReadonlyMap<Container, readonly Path[]>): void {
    const parts = new Map([...this.reading.parts.values()].map((one) => [pathKey(one.path), one]));
    for (const node of this.nodes.filter(({ origins }) => origins.length === 0)) {
      for (const path of spreads.get(node.value) ?? []) this.assign(node, parts.get(pathKey(path)));
    }
  }

  /** Matches within one array or field, unless an object has left it and may be renumbered. */
  private matchIds(): void {
    const unknown = groupBy(
      this.nodes.filter(({ origins, value }) => origins.length === 0 && value.id !== undefined),
      ({ path, value }) => placeOf(path) + textOf(value.id),
    );
    for (const [place, parts] of groupBy([...this.gone], ({ path }) => placeOf(path))) {
      const ids = parts.map((part) => place + readText(part, "id"));
      const matches = ids.map((id) => unknown.get(id) ?? []);
      if (new Set(ids).size < ids.length || matches.some(({ length }) => length !== 1)) continue;
      for (const [at, node] of matches.flat().entries()) this.assign(node, parts[at]);
    }
  }

  private assign(node: ResultNode, part: Part | undefined): void {
    if (part === undefined) return;
    node.origins = [...node.origins, part];
    this.gone.delete(part);
  }
}

/** Returns the text of a field as the function got it. */
export function readText({ differences, stored }: Part, name: string): string | null {
  const difference = differences.get(name);
  return difference ? difference.text : textOf(fieldOf(stored, name));
}

const hasItemsInPlace = (array: Container, { differences, stored }: Part): boolean =>
  lengthOf(array) === lengthOf(stored) &&
  [...differences].every(([index, { text }]) => textOf(array[index]) === text);

/** Names the field or the array in which a value lies. */
const placeOf = (path: Path): string => pathKey(path.map((name) => name.replace(/^\d+$/, "")));

/** `Map.groupBy`, which Node 20 lacks. */
export function groupBy<Item>(
  items: readonly Item[],
  keyOf: (item: Item) => string,
): Map<string, Item[]> {
  const groups = new Map<string, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.has(key)) groups.get(key)?.push(item);
    else groups.set(key, [item]);
  }
  return groups;
}
