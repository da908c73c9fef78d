/**
 * Turns a function's result into the value to store: what the function has left alone gets its
 * stored form back. See `reading.ts` for the rules.
 *
 * An object of unknown origin may be a copy of one that is gone. If it has a value that was read
 * from such an object, under the same name, then that value counts as left alone. Hidden fields
 * have no value to go by, so they are never given to such an object: the update is in doubt.
 */
import type { SchemaIssue } from "../../model/errors";
import { groupBy, Origins, type ResultNode, readText } from "./origins";
import type { Probe } from "./probe";
import {
  type Container,
  type Difference,
  define,
  issueAt,
  KEEP_UNKNOWN,
  type Part,
  type Path,
  type Reading,
  textOf,
} from "./reading";

/** A field that the function has left alone, with its path in the result. */
export interface Unchanged {
  readonly path: Path;
  readonly difference: Difference;
}

export class WriteBack {
  readonly unchanged: Unchanged[] = [];
  /** Why it is unclear what to store. A probe may resolve it. */
  doubt: SchemaIssue | null;
  private readonly origins: Origins;
  /** The fields of the objects that are gone, by name and value. Null means read as stored. */
  private readonly goneFields = new Map<string, (Difference | null)[]>();
  private readonly goneNames = new Set<string>();
  private readonly restored = new Map<ResultNode, Map<string, Difference>>();

  constructor(
    private readonly reading: Reading,
    readonly result: unknown,
    probe: Probe | null,
  ) {
    this.origins = new Origins(reading, result, probe);
    this.indexGoneFields();
    this.doubt = this.findLostField();
    this.findUnchanged(this.origins.box);
  }

  /** Whether a new object may be a spread of one that has hidden fields and is still there. */
  mayHaveCopies(): boolean {
    const parts = [...this.reading.parts.values()].filter(
      (part) => part.path.length > 1 && hiddenIn(part).length > 0,
    );
    if (parts.length === 0) return false;
    const fields = new Set<string>();
    for (const { origins, value } of this.origins.nodes) {
      if (origins.length > 0 || Array.isArray(value)) continue;
      for (const [name, field] of Object.entries(value)) fields.add(name + textOf(field));
    }
    return parts.some((part) =>
      visibleNames(part).some((name) => fields.has(name + readText(part, name))),
    );
  }

  /** Returns the value to store, with or without the unchanged fields that the schema has added. */
  build(storesAdded: boolean): unknown {
    const build = (node: ResultNode): Container => {
      const { children, value } = node;
      // The copy has all that `storable` would refuse in the original.
      const copy = Array.isArray(value) ? value.slice() : {};
      for (const name of Reflect.ownKeys({ ...value }))
        define(copy, name, Reflect.get(value, name));
      const restored = this.restored.get(node);
      for (const [name, child] of children) {
        if (!restored?.has(name)) define(copy, name, build(child));
      }
      for (const [name, { kind, stored }] of restored ?? []) {
        if (kind !== "added" || !storesAdded) define(copy, name, stored);
      }
      return copy as Container;
    };
    return build(this.origins.box).value;
  }

  private findUnchanged(node: ResultNode): void {
    const { children, origins, value } = node;
    const known = new Map(origins.flatMap(({ differences }) => [...differences]));
    const restored = new Map(
      [...known].filter(([name, { kind }]) => kind === "hidden" && !Object.hasOwn(value, name)),
    );
    for (const [name, field] of Object.entries(value)) {
      const difference = origins.length > 0 ? known.get(name) : this.findGone(value, name);
      const isVisible = difference?.kind !== "hidden" && difference?.text !== null;
      if (difference && isVisible && textOf(field) === difference.text) {
        restored.set(name, difference);
        this.unchanged.push({ path: [...node.path, name], difference });
        continue;
      }
      const child = children.get(name);
      if (child) this.findUnchanged(child);
    }
    this.restored.set(node, restored);
  }

  private indexGoneFields(): void {
    const { gone } = this.origins;
    for (const { differences, stored } of gone) {
      for (const name of differences.keys()) this.goneNames.add(nameIn(stored, name));
    }
    for (const part of gone) {
      for (const name of visibleNames(part)) {
        if (!this.goneNames.has(nameIn(part.stored, name))) continue;
        const key = nameIn(part.stored, name) + readText(part, name);
        if (!this.goneFields.has(key)) this.goneFields.set(key, []);
        this.goneFields.get(key)?.push(part.differences.get(name) ?? null);
      }
    }
    // One field for each stored form is enough.
    for (const [key, fields] of this.goneFields) {
      const forms = groupBy(fields, (field) => `${field && textOf(field.stored)}`);
      this.goneFields.set(
        key,
        [...forms.values()].map(([first]) => first ?? null),
      );
    }
  }

  /** Returns how a field with this name and value was stored in the objects that are gone. */
  private findGone(value: Container, name: string): Difference | undefined {
    if (!this.goneNames.has(nameIn(value, name))) return undefined;
    const forms = this.goneFields.get(nameIn(value, name) + textOf(value[name])) ?? [];
    if (forms.length === 1) return forms[0] ?? undefined;
    const converted = forms.find((form) => form !== null && form.kind !== "added");
    const problem = "the schema reads several stored values as this one, and one was copied";
    if (converted) this.doubt ??= issueAt(converted.path, problem);
    return undefined;
  }

  /** Finds a hidden field whose object is gone, if the result has an object like it. */
  private findLostField(): SchemaIssue | null {
    const { gone, nodes } = this.origins;
    const unknown = nodes.filter(
      ({ isAssumed, origins, value }) => (isAssumed || !origins.length) && !Array.isArray(value),
    );
    const shapes = groupBy(unknown, (node) => `${node.isAssumed}${Object.keys(node.value)}`);
    for (const part of gone) {
      const names = visibleNames(part);
      for (const { path } of hiddenIn(part)) {
        for (const [node] of shapes.values()) {
          const has = (name = "") => node !== undefined && Object.hasOwn(node.value, name);
          // The whole value often shares a name with a part, such as `id`.
          const isAlike = node?.isAssumed ? names.every(has) : !names.length || names.some(has);
          if (!isAlike || has(path.at(-1))) continue;
          const problem = "the schema hides this field, and its object may have been rebuilt";
          return issueAt(path, `${problem} without it`, KEEP_UNKNOWN);
        }
      }
    }
    return null;
  }
}

const hiddenIn = ({ differences }: Part): Difference[] =>
  [...differences.values()].filter(({ kind }) => kind === "hidden");

const visibleNames = ({ differences, stored }: Part): string[] =>
  [...new Set([...Object.keys(stored), ...differences.keys()])].filter(
    (name) => differences.get(name)?.kind !== "hidden",
  );

/** The items of arrays move, so they all have one name. */
const nameIn = (parent: Container, name: string): string =>
  Array.isArray(parent) ? "[]" : JSON.stringify(name);
