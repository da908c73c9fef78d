/**
 * Finds the origin of each part that the function of `update` returns, which is the part of its
 * argument that it continues. That is the same object or, within the same array or field, the
 * object of which it is the only copy, or the only one with equal contents or an equal `id`.
 *
 * A copy is recognized by a mark: a symbol property, which spread syntax copies. Its value is
 * undefined, so it is never stored. Strict comparisons see it, so it is added only where needed.
 */

import { isPlain } from "../../arguments/storable";
import {
  areEqual,
  type Contents,
  flatten,
  groupBy,
  haveDifferentIds,
  idOf,
  partsOf,
  textOf,
} from "./contents";
import type { Sources } from "./sources";

export type Matches = Map<Contents, Contents | undefined>;

export class Origins {
  /** The schema's output with its marks. */
  readonly argument: unknown;
  private readonly byObject = new Map<unknown, Contents | undefined>();
  private readonly byMark = new Map<symbol, Contents>();
  private readonly parents = new Map<Contents, Contents>();
  /** The visible field names of the nested objects that contain hidden data. */
  private readonly ownerFields: ReadonlySet<string>;

  constructor(
    private readonly sources: Sources,
    output: Contents,
  ) {
    const objects = partsOf(output)
      .flatMap(flatten)
      .filter(({ kind }) => kind === "object");
    const owners = objects.filter((object) => sources.containsHidden(object));
    this.ownerFields = new Set(owners.flatMap(({ parts }) => [...parts.keys()]));
    this.argument = this.mark(output, false);
  }

  /** Returns the part of the argument that is the same object. */
  sameAs(part: Contents): Contents | undefined {
    return this.byObject.get(part.value);
  }

  /** Returns the parts that it copies. An array has no mark, so its items identify it. */
  copiedFrom(part: Contents): Contents[] {
    if (part.kind !== "array")
      return symbolsOf(part.value).flatMap((mark) => this.byMark.get(mark) ?? []);
    const items = partsOf(part).flatMap((item) => this.sameAs(item) ?? this.copiedFrom(item));
    const parents = new Set(items.flatMap((item) => this.parents.get(item) ?? []));
    return [...parents].filter(({ kind }) => kind === "array");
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

  /**
   * Returns the origin of each of `news`, which replace `olds` in one array or field. If the
   * enclosing object may be a new one, equal contents such as `{}` are no claim to hidden data.
   */
  match(olds: Contents[], news: Contents[], isParentKnown: boolean): Matches {
    const origins: Matches = new Map(news.map((part) => [part, this.sameAs(part)]));
    const unmatched = () => news.filter((part) => !origins.get(part));
    const matchUnique = (candidatesOf: (part: Contents) => Contents[] | undefined) => {
      const taken = new Set(origins.values());
      const claims = groupBy(unmatched(), (part) => {
        const old = only(candidatesOf(part));
        return old && !taken.has(old) && !this.areDistinct(old, part) ? old : undefined;
      });
      for (const [old, [part, rival]] of claims) if (part && !rival) origins.set(part, old);
    };
    if (unmatched().length === 0) return origins;
    const [here, byText, byId] = [new Set(olds), groupBy(olds, textOf), groupBy(olds, idOf)];
    matchUnique((part) => this.copiedFrom(part).filter((old) => here.has(old)));
    if (isParentKnown) matchUnique((part) => byText.get(part.text));
    matchUnique((part) => byId.get(idOf(part)));
    // Equal parts without hidden data are interchangeable. The last also serves further copies.
    const hasHidden = (old: Contents) => this.sources.containsHidden(old);
    for (const [text, parts] of groupBy(unmatched(), textOf)) {
      const equals = byText.get(text) ?? [];
      if (equals.concat(parts.flatMap((part) => this.copiedFrom(part))).some(hasHidden)) continue;
      // Items that only the schema makes equal differ as stored, so it matters which were removed.
      const areStoredAlike = areEqual(equals.map((old) => this.sources.of(old)));
      if (parts.length < equals.length && !areStoredAlike) continue;
      for (const [at, part] of parts.entries()) origins.set(part, equals[at] ?? equals.at(-1));
    }
    return origins;
  }

  /** Whether it contains no object of the argument and no mark, as after `structuredClone`. */
  isRebuilt(whole: Contents): boolean {
    return flatten(whole).every((part) => !this.sameAs(part) && this.copiedFrom(part).length === 0);
  }

  /** Whether the field name suffices to continue `old`, because no hidden field comes with it. */
  continuesByName(old: Contents, field: Contents): boolean {
    const hasFields = old.kind === "object" && this.sources.isTraced(old);
    return !hasFields || !(this.isOwner(old) || this.areDistinct(old, field));
  }

  /** Whether `part` has a different `id`, or is a copy of something else. */
  private areDistinct(old: Contents, part: Contents): boolean {
    const copied = this.copiedFrom(part);
    // The schema may hide the `id`.
    const withId = idOf(old) === undefined ? (this.sources.of(old) ?? old) : old;
    return haveDifferentIds(withId, part) || (copied.length > 0 && !copied.includes(old));
  }

  /** Hidden data belongs to the closest object, so that includes the hidden items of its arrays. */
  private isOwner(old: Contents): boolean {
    return (
      this.sources.ownsHidden(old) ||
      partsOf(old).some((part) => part.kind !== "object" && this.isOwner(part))
    );
  }

  /**
   * Returns the parts whose copies must be recognized. If data is at stake in one item, all items
   * need marks, because a copy of any of them could take its `id` or its contents.
   */
  private partsToMark(old: Contents): Set<Contents> {
    const { sources } = this;
    if (sources.of(old)?.text === old.text) {
      // Without a mark, a copy of such an item could be a clone of an owner from elsewhere.
      const isAlike = (item: Contents) =>
        !idOf(item) && [...item.parts.keys()].some((name) => this.ownerFields.has(name));
      return new Set(old.kind === "array" ? partsOf(old).filter(isAlike) : []);
    }
    const items = partsOf(old).filter((part) => old.kind === "array" || idOf(part));
    const isAtStake = items.some(
      (item) => sources.containsHidden(item) || sources.convertedLeaves(item).length > 0,
    );
    const owners = partsOf(old).filter((part) => part.kind === "object" && this.isOwner(part));
    return new Set([...owners, ...items.filter((item) => isAtStake || !idOf(item))]);
  }

  /** Returns the value with its marks. An array passes `isMarked` on to its items. */
  private mark(old: Contents, isMarked: boolean): unknown {
    if (!this.sources.of(old) || Object(old.value) !== old.value) return old.value;
    const changes: Record<PropertyKey, unknown> = Object.create(null);
    const toMark = this.partsToMark(old);
    for (const [name, part] of old.parts) {
      this.parents.set(part, old);
      const value = this.mark(part, toMark.has(part) || (isMarked && old.kind === "array"));
      if (!Object.is(value, part.value)) changes[name] = value;
    }
    if (isMarked && old.kind === "object" && this.sources.isTraced(old)) {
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
