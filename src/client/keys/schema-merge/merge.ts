/**
 * Applies the changes that the function of `update` made to the stored value. There are three
 * values: the stored one, the schema's output for it, which is the function's argument, and the one
 * that the function returns. The files of this folder use these terms:
 *
 *     part       a value, or a field or item at any depth inside it (`Contents`)
 *     old, new   an old part is in the argument, and a new part is in the returned value
 *     hidden     stored fields and items that the output lacks; the update must keep them
 *     converted  a stored value that differs in the output; it must not be converted twice
 *     lossy      converted in more than case, surrounding spaces or type; it must be kept too
 *     default    a field that only the output has; it is neither hidden nor converted
 *     computed   a default that depends on the stored value (`defaults.ts`)
 *     source     the stored part that an old part comes from (`sources.ts`)
 *     traced     an old array or object for whose parts the sources are known
 *     origin     the old part that a new part continues (`origins.ts`)
 *     mark       a symbol property on an old object, by which its copies are recognized
 *     copy       a new object with the mark of an old one, as spread syntax makes it
 *     clone      a duplicate without a mark, as `structuredClone` makes it
 *     owner      the closest old object around hidden data
 *     heir       a new object that gets the hidden fields of its origin
 *     successor  a new part that may continue an old one, even if that is not proven
 *
 * A new part is stored as the source of its origin, plus its differences from that origin. A part
 * without an origin is stored as it was returned. If data is at stake and an origin is unclear,
 * `refusals.ts` refuses the update.
 */

import { areEqual, type Contents, flatten, groupBy, namesOf, partsOf, textOf } from "./contents";
import type { Matches, Origins } from "./origins";
import { hasMore, type Sources } from "./sources";

export class Merge {
  /** The parts of the argument that are the origin of something. */
  readonly kept = new Set<Contents>();
  /** The returned objects that get hidden fields, each with its origin. */
  readonly heirs: [old: Contents, part: Contents][] = [];
  /** The returned parts that have no origin. */
  readonly added = new Set<Contents>();
  /** The parts of each array or field that has got a new one, before and after the change. */
  readonly replacements: [olds: Contents[], news: Contents[]][] = [];
  /** The clones that share their origin with another item, each with the items of the old array. */
  readonly twins: [clone: Contents, origin: Contents, olds: Contents[]][] = [];
  /** The returned parts that continue an old one only by their field name. */
  private readonly unproven = new Set<Contents>();
  /** The changed fields that only the output has, such as defaults. */
  readonly unstored: Contents[] = [];
  /** The first changed part whose hidden data cannot be assigned to its items. */
  untraced: Contents | undefined;

  constructor(
    readonly sources: Sources,
    readonly origins: Origins,
    readonly before: Contents,
    readonly returned: Contents,
    private readonly moves: Matches,
    private readonly omitted: ReadonlySet<Contents> = new Set(),
  ) {}

  /** Returns the value to store. */
  run(): unknown {
    return this.apply(this.origins.sameAs(this.returned) ?? this.before, this.returned);
  }

  /** Returns the value to store without some fields of the new objects. */
  runWithout(fields: ReadonlySet<Contents>): unknown {
    const { sources, origins, before, returned, moves } = this;
    return new Merge(sources, origins, before, returned, moves, fields).run();
  }

  /** Returns the source of `old`, with the differences between `old` and `part`. */
  private apply(old: Contents | undefined, part: Contents, isInArray = false): unknown {
    if (old === undefined) return this.applyToNew(part);
    const source = this.sources.of(old);
    if (source && this.sources.isTraced(old) && old.kind === part.kind) {
      this.kept.add(old);
      return part.kind === "array"
        ? this.applyToItems(source, old, part)
        : this.applyToFields(source, old, part, isInArray);
    }
    if (old.text === part.text) {
      for (const inner of flatten(old)) this.kept.add(inner);
      return source?.value;
    }
    if (source === undefined) {
      if (!isInArray && `${old.path}` === `${part.path}`) this.unstored.push(old);
    } else if (source.kind !== "other" && part.parts.size > 0) {
      if (!this.sources.isTraced(old) && hasMore(source, old, part)) this.untraced ??= part;
      if (source.kind === old.kind) this.replacements.push([[old], [part]]);
    }
    return this.applyToNew(part);
  }

  /** A new array or object is the schema's input, except for the objects moved into it. */
  private applyToNew(part: Contents): unknown {
    if (this.omitted.has(part)) return undefined;
    this.added.add(part);
    if (part.kind === "other") return part.value;
    const entries = Array.from(part.parts, ([name, inner]) => {
      const origin = this.origins.sameAs(inner) ?? this.moves.get(inner);
      return [name, this.apply(origin, inner)] as const;
    });
    if (entries.every(([name, value]) => value === part.parts.get(name)?.value)) return part.value;
    return part.kind === "array" ? entries.map(([, item]) => item) : Object.fromEntries(entries);
  }

  private applyToFields(
    source: Contents,
    old: Contents,
    part: Contents,
    isInArray: boolean,
  ): object {
    if (this.sources.ownsHidden(old)) this.heirs.push([old, part]);
    const fields = new Map(Object.entries(Object(source.value)));
    // A clone through JSON lacks the undefined fields, but has not deleted them.
    const names = this.origins.provenOrigins(part).includes(old) ? old.parts.keys() : namesOf(old);
    for (const name of names) if (!part.parts.has(name)) fields.delete(name);
    for (const [name, field] of part.parts) {
      const previous = old.parts.get(name);
      const origin = previous
        ? this.originOfField(previous, field, part)
        : this.origins.sameAs(field);
      if (previous && !origin) this.replacements.push([[previous], [field]]);
      fields.set(name, this.apply(origin, field, isInArray));
    }
    return Object.fromEntries(fields);
  }

  private originOfField(old: Contents, field: Contents, parent: Contents): Contents | undefined {
    if (old.value === field.value) return old;
    const isParentKnown = !this.unproven.has(parent);
    const origin = this.origins.match([old], [field], isParentKnown).get(field);
    if (origin || !this.origins.continuesByName(old, field)) return origin;
    if (field.kind === "object" || !isParentKnown) this.unproven.add(field);
    return old;
  }

  private applyToItems(source: Contents, old: Contents, part: Contents): unknown[] {
    const isKnown = !this.unproven.has(part);
    const origins: Matches =
      isKnown && old.text === part.text && this.origins.isRebuilt(part)
        ? new Map(Array.from(part.parts, ([at, item]) => [item, old.parts.get(at)]))
        : this.origins.match(partsOf(old), partsOf(part), isKnown);
    for (const item of partsOf(part)) origins.set(item, this.moves.get(item) ?? origins.get(item));
    for (const [origin, items] of groupBy(partsOf(part), (item) => origins.get(item))) {
      const clone = items.find((item) => this.origins.provenOrigins(item).length === 0);
      if (origin && items.length > 1 && clone?.kind === "object")
        this.twins.push([clone, origin, partsOf(old)]);
    }
    const news = partsOf(part).filter((item) => !origins.get(item));
    if (news.length > 0) this.replacements.push([partsOf(old), news]);
    const storedIndexes = new Map<Contents | undefined, number>(
      partsOf(old).map((item) => [item, Number(this.sources.of(item)?.path.at(-1))]),
    );
    const results = Array.from(origins, ([item, origin]) => ({
      index: storedIndexes.get(origin) ?? source.parts.size,
      value: this.apply(origin, item, true),
    }));
    // If the schema chooses the order, the stored order stays, and new items come last.
    const isReordered = this.sources.isReordered(old);
    if (isReordered) results.sort((one, other) => one.index - other.index);
    if (isReordered && this.separatesEqualItems(old, origins)) this.untraced ??= part;
    // Hidden items keep their positions.
    const visible = new Set(storedIndexes.values());
    let used = 0;
    const items = partsOf(source).flatMap<{ value: unknown }>((item, at) =>
      visible.has(at) ? (results[used++] ?? []) : item,
    );
    return items.concat(results.slice(used)).map(({ value }) => value);
  }

  /** Whether items that differ only in their hidden data were changed in different ways. */
  private separatesEqualItems(old: Contents, origins: Matches): boolean {
    const successors = new Map(Array.from(origins, ([item, origin]) => [origin, item]));
    return [...groupBy(partsOf(old), textOf).values()].some(
      (equals) =>
        !areEqual(equals.map((item) => successors.get(item))) &&
        !areEqual(equals.map((item) => this.sources.of(item))) &&
        equals.some((item) => this.sources.containsHidden(item)),
    );
  }
}
