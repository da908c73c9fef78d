/**
 * Finds the origin of each part that the function of `update` returns, which is the part of its
 * argument that it continues. That is the same object or, within the same array or field, the
 * object of which it is the only copy, or the only one with equal contents or an equal `id`.
 *
 * A copy is recognized by a mark: a symbol property, which spread syntax copies. Its value is
 * undefined, so it is never stored. Strict comparisons see it, so it is added only where needed.
 */

import { isPlain } from "../../arguments/storable";
import { type Contents, groupBy, idOf, partAt, partsOf, textOf } from "./contents";
import type { Sources } from "./sources";

export class Origins {
  /** The schema's output with its marks. */
  readonly argument: unknown;
  private readonly byObject = new Map<unknown, Contents | undefined>();
  private readonly byMark = new Map<symbol, Contents>();

  constructor(
    private readonly sources: Sources,
    private readonly output: Contents,
  ) {
    this.argument = this.mark(output, false, false);
  }

  /** Returns the part of the argument that is the same object. */
  sameAs(part: Contents): Contents | undefined {
    return this.byObject.get(part.value);
  }

  /** Returns the parts of the argument whose marks it has. */
  copiedFrom({ value }: Contents): Contents[] {
    return symbolsOf(value).flatMap((mark) => this.byMark.get(mark) ?? []);
  }

  /** Removes the marks from the argument and from `copies`, unless they are frozen. */
  unmark(copies: readonly Contents[]): void {
    if (this.byMark.size === 0) return;
    for (const value of [...this.byObject.keys(), ...copies.map((copy) => copy.value)]) {
      for (const mark of symbolsOf(value)) {
        if (this.byMark.has(mark)) Reflect.deleteProperty(Object(value), mark);
      }
    }
  }

  /** Returns the origin of `field`, which has taken the place of `old`. */
  ofField(old: Contents, field: Contents): Contents | undefined {
    if (old.value === field.value) return old;
    const same = this.sameAs(field);
    if (same || haveDifferentIds(old, field)) return same;
    const copied = this.copiedFrom(field);
    if (copied.length > 0) return copied.includes(old) ? old : undefined;
    const isEqual = old.text === field.text || (idOf(old) && idOf(field));
    return isEqual || !this.needsProof(old) ? old : undefined;
  }

  /** Returns the origins of the items of `after` that have one. */
  ofItems(before: Contents, after: Contents): Map<Contents, Contents | undefined> {
    const [olds, items] = [partsOf(before), partsOf(after)];
    const origins = new Map(items.map((item) => [item, this.sameAs(item)]));
    const unpaired = () => items.filter((item) => !origins.get(item));
    const copied = new Map(unpaired().map((item) => [item, this.copiedItems(item, before)]));
    if (before.text === after.text && items.every((item) => copied.get(item)?.length === 0)) {
      return new Map(items.map((item, at) => [item, olds[at]]));
    }
    const pair = (candidatesOf: (item: Contents) => Contents[] | undefined) => {
      const taken = new Set(origins.values());
      const claims = groupBy(unpaired(), (item) => {
        const [old, marked] = [only(candidatesOf(item)), this.copiedFrom(item)];
        if (!old || taken.has(old) || haveDifferentIds(old, item)) return undefined;
        return marked.length === 0 || marked.includes(old) ? old : undefined;
      });
      for (const [old, [item, rival]] of claims) if (item && !rival) origins.set(item, old);
    };
    const [byText, byId] = [groupBy(olds, textOf), groupBy(olds, idOf)];
    pair((item) => copied.get(item));
    pair((item) => byText.get(item.text));
    pair((item) => byId.get(idOf(item)));
    // Equal items without hidden data are interchangeable. The last also serves further copies.
    const equals = new Map(
      [...byText]
        .filter(([, group]) => !group.some((old) => this.sources.containsHidden(old)))
        .map(([text, group]) => [text, group.reverse()]),
    );
    for (const item of unpaired()) {
      const group = this.copiedFrom(item).some((old) => this.sources.containsHidden(old))
        ? undefined
        : equals.get(item.text);
      origins.set(item, only(group) ?? group?.pop());
    }
    return origins;
  }

  /** Whether it only groups other objects, as an array or a record does. It is never marked. */
  isCollection(old: Contents): boolean {
    if (old.kind !== "object" || !this.sources.isTraced(old)) return true;
    const isMember = ({ kind, value }: Contents) => kind !== "other" || value === null;
    return partsOf(old).every(isMember) && !this.sources.ownsHidden(old);
  }

  /** Whether an object needs more than the same field name to count as its successor. */
  private needsProof(old: Contents): boolean {
    return !this.isCollection(old) && this.sources.containsHidden(old);
  }

  /** Returns the items of `array` that `item` copies. A collection is known by its members. */
  private copiedItems(item: Contents, array: Contents): Contents[] {
    const depth = array.path.length;
    const known = (part: Contents): Contents[] => {
      const found = [this.sameAs(part) ?? this.copiedFrom(part)].flat();
      return found.length > 0 ? found : partsOf(part).flatMap(known);
    };
    const marked = this.copiedFrom(item);
    const olds = known(item)
      .filter(({ path }) => partAt(this.output, path.slice(0, depth)) === array)
      .flatMap(({ path }) => array.parts.get(path[depth] ?? "") ?? []);
    return [...new Set(olds)].filter((old) => marked.includes(old) || this.isCollection(old));
  }

  /** Returns the value with its marks. `isItem` also holds for the members of an unmarked item. */
  private mark(old: Contents, isMarked: boolean, isItem: boolean): unknown {
    const source = this.sources.of(old);
    if (!source || Object(old.value) !== old.value) return old.value;
    const changes: Record<PropertyKey, unknown> = Object.create(null);
    const isCollection = this.isCollection(old);
    const isAltered = old.kind === "array" && source.text !== old.text;
    const byId = groupBy(isAltered ? partsOf(old) : [], idOf);
    for (const [name, part] of old.parts) {
      const isUnnamed = (isItem && isCollection) || (isAltered && !only(byId.get(idOf(part))));
      const value = this.mark(part, isUnnamed || (!idOf(part) && this.needsProof(part)), isUnnamed);
      if (!Object.is(value, part.value)) changes[name] = value;
    }
    if (isMarked && !isCollection) {
      const mark = Symbol("balsa.origin");
      this.byMark.set(mark, old);
      changes[mark] = undefined;
    }
    const value = assign(Object(old.value), changes);
    // A schema can return one constant for several stored values, so that identifies none of them.
    if (this.byObject.has(value)) this.byObject.set(value, undefined);
    else this.byObject.set(value, old);
    return value;
  }
}

/** `Object.assign` that copies a frozen target. A frozen class instance stays as it is. */
function assign(target: object, changes: object): object {
  if (Object.isExtensible(target)) return Object.assign(target, changes);
  if (Array.isArray(target)) return Object.freeze(Object.assign([...target], changes));
  return isPlain(target) ? Object.freeze({ ...target, ...changes }) : target;
}

const symbolsOf = (value: unknown): symbol[] =>
  typeof value === "object" && value !== null ? Object.getOwnPropertySymbols(value) : [];

const only = (group: readonly Contents[] | undefined): Contents | undefined =>
  group?.length === 1 ? group[0] : undefined;

const haveDifferentIds = (one: Contents, other: Contents): boolean =>
  idOf(one) !== undefined && idOf(other) !== undefined && idOf(one) !== idOf(other);
