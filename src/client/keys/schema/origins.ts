/**
 * Finds the stored object that each object of a function's result came from.
 *
 * An object is a stored one if it is the very object that the function got, a spread that a probe
 * has recognized, or the whole value. After a probe, a clone is recognized too, if it is in the
 * array or field of its original, and either has its `id` or is entirely unchanged.
 */
import { isBytes } from "../../arguments/storable";
import type { Probe } from "./probe";
import {
  type Container,
  fieldOf,
  hasText,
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
  /** The objects in the JSON of the result's instances, such as those with `toJSON`. */
  readonly serialized: Container[] = [];

  constructor(
    private readonly reading: Reading,
    result: unknown,
    probe: Probe | null,
  ) {
    this.gone = new Set(reading.parts.values());
    this.box = this.visit({ value: result }, [], []);
    if (probe) this.matchSpreads(probe.findSpreads(result));
    this.assign(this.box, reading.box);
    const whole = this.box.children.get("value");
    if (whole?.origins.length === 0 && !Array.isArray(whole.value)) {
      if (!Array.isArray(reading.output)) this.assign(whole, reading.parts.get(reading.output));
      whole.isAssumed = true;
    }
    if (probe) this.matchClones(this.box, reading.box, probe);
  }

  private visit(value: Container, path: Path, ancestors: object[]): ResultNode {
    const node: ResultNode = { value, path, children: new Map(), origins: [] };
    this.nodes.push(node);
    const part = this.reading.parts.get(value);
    if (part && (!Array.isArray(value) || hasItemsInPlace(value, part))) this.assign(node, part);
    ancestors.push(value);
    for (const [name, field] of Object.entries(value)) {
      if (!isContainer(field)) this.addSerialized(field);
      // `storable` reports a cycle.
      else if (!ancestors.includes(field)) {
        node.children.set(name, this.visit(field, [...path, name], ancestors));
      }
    }
    ancestors.pop();
    return node;
  }

  private addSerialized(value: unknown): void {
    if (typeof value !== "object" || value === null || isBytes(value)) return;
    JSON.parse(textOf(value) ?? "null", (_, part: unknown) => {
      if (isContainer(part) && !Array.isArray(part)) this.serialized.push(part);
      return part;
    });
  }

  private matchSpreads(spreads: ReadonlyMap<Container, readonly Path[]>): void {
    const parts = new Map([...this.reading.parts.values()].map((one) => [pathKey(one.path), one]));
    for (const node of this.nodes.filter(({ origins }) => origins.length === 0)) {
      for (const path of spreads.get(node.value) ?? []) this.assign(node, parts.get(pathKey(path)));
    }
  }

  /** `counterpart` is the origin of the node, or else what was stored in its place. */
  private matchClones(node: ResultNode, counterpart: Part | undefined, probe: Probe): void {
    const isArray = Array.isArray(node.value);
    if (isArray && counterpart) {
      this.matchIds([...node.children.values()], [...counterpart.children.values()]);
    }
    for (const [name, child] of node.children) {
      const former = isArray ? undefined : counterpart?.children.get(name);
      if (former && child.origins.length === 0 && this.gone.has(former)) {
        const isUnchanged = probe.wasRead(former.path, child.value) && !hasEqualItems(child);
        if (isUnchanged) this.matchAll(child, former);
        else this.matchIds([child], [former]);
      }
      this.matchClones(child, child.origins[0] ?? former, probe);
    }
  }

  private matchAll(node: ResultNode, part: Part | undefined): void {
    if (node.origins.length > 0) return;
    this.assign(node, part);
    for (const [name, child] of node.children) this.matchAll(child, part?.children.get(name));
  }

  /** Matches nothing unless all that are gone match, because the rest may have been renumbered. */
  private matchIds(nodes: readonly ResultNode[], parts: readonly Part[]): void {
    const unknown = Map.groupBy(
      nodes.filter(({ origins, value }) => origins.length === 0 && value.id !== undefined),
      ({ value }) => `${textOf(value.id)}`,
    );
    const gone = parts.filter((part) => this.gone.has(part));
    const ids = gone.map((part) => `${readText(part, "id")}`);
    const matches = ids.map((id) => unknown.get(id) ?? []);
    if (new Set(ids).size < ids.length || matches.some(({ length }) => length !== 1)) return;
    for (const [at, node] of matches.flat().entries()) this.assign(node, gone[at]);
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

/** Whether an array has objects that could have changed places without a trace. */
function hasEqualItems({ children, value }: ResultNode): boolean {
  const items = [...children.values()];
  const texts = Array.isArray(value) ? items.map((item) => textOf(item.value)) : [];
  return new Set(texts).size < texts.length || items.some(hasEqualItems);
}

const hasItemsInPlace = (array: Container, { differences, stored }: Part): boolean =>
  lengthOf(array) === lengthOf(stored) &&
  [...differences].every(([index, { text }]) => hasText(array[index], text));
