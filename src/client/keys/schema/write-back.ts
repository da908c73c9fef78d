/**
 * Turns a function's result into the value to store: what the function has left alone gets its
 * stored form back. See `reading.ts` for the rules.
 *
 * An object of unknown origin may be a copy of one that is gone. If it has a value that was read
 * from such an object, under the same name, then that value counts as left alone. Hidden fields
 * have no value to go by, so they are never given to such an object.
 */
import { typeTag } from "../../arguments/storable";
import type { SchemaIssue } from "../../model/errors";
import { findLostField, mayHaveSpreads, visibleNames } from "./hidden-fields";
import { Origins, type ResultNode, readText } from "./origins";
import type { Probe } from "./probe";
import {
  type Container,
  type Difference,
  define,
  fieldOf,
  hasText,
  issueAt,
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
    this.doubt = findLostField(this.origins, probe !== null);
    this.findUnchanged(this.origins.box);
  }

  /** Whether a probe could change the result. */
  needsProbe(): boolean {
    return this.doubt !== null || mayHaveSpreads(this.reading, this.origins);
  }

  /** Returns the value to store. It omits the fields that the schema added, except `added`. */
  build(added: readonly Unchanged[] = []): unknown {
    const kept = new Set(added.map(({ difference }) => difference));
    const build = (node: ResultNode): Container => {
      const { children, value } = node;
      // Symbols and extra members are copied too, so that `storable` still refuses them.
      const copy = Array.isArray(value) ? value.slice() : {};
      for (const name of Reflect.ownKeys({ ...value }))
        define(copy, name, Reflect.get(value, name));
      const restored = this.restored.get(node);
      for (const [name, child] of children) {
        if (!restored?.has(name)) define(copy, name, build(child));
      }
      for (const [name, difference] of restored ?? []) {
        if (!kept.has(difference)) define(copy, name, difference.stored);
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
      if (difference && isUnchanged(field, difference)) {
        restored.set(name, difference);
        this.unchanged.push({ path: [...node.path, name], difference });
        continue;
      }
      const child = children.get(name);
      if (child) this.findUnchanged(child);
    }
    this.restored.set(node, restored);
    this.doubt ??= findClearedAlias(value, [...known.values()]);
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
      const forms = Map.groupBy(fields, (field) => `${field && textOf(field.stored)}`);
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
}

function isUnchanged(field: unknown, { kind, read, text }: Difference): boolean {
  // A time that the function sets can equal a default time to the millisecond.
  if (kind === "added" && typeTag(read) === "Date" && field !== read) return false;
  return kind !== "hidden" && hasText(field, text);
}

/** Finds a removed field that the schema reads from another name, where it would stay. */
function findClearedAlias(value: Container, all: readonly Difference[]): SchemaIssue | null {
  const isUnset = ({ path }: Difference) => fieldOf(value, path.at(-1) ?? "") === undefined;
  const removed = all.filter((one) => one.kind === "added" && isUnset(one));
  const alias = removed.find(({ text }) =>
    all.some((one) => one.kind === "hidden" && hasText(one.stored, text)),
  );
  return alias ? issueAt(alias.path, "the schema reads this field from another name") : null;
}

/** The items of arrays move, so they all have one name. */
const nameIn = (parent: Container, name: string): string =>
  Array.isArray(parent) ? "[]" : JSON.stringify(name);
