/** Applies the changes that the function of `update` made to the stored value. */

import type { SchemaIssue } from "../../model/errors";
import {
  areEqual,
  type Contents,
  describe,
  flatten,
  groupBy,
  idOf,
  leavesOf,
  partAt,
  partsOf,
  textOf,
} from "./contents";
import type { Origins } from "./origins";
import { hasMore, type Sources } from "./sources";

const COMPUTED = "the schema computes this field, so change the stored field that it comes from";
const UNCLEAR =
  "it is unclear whether this is new or continues an object with data that the schema hides or " +
  "converts; change or move the original object, give each object a unique id, or remove the " +
  "old one in a separate update";
const UNTRACED =
  "the schema rearranges this value, so its hidden data cannot be kept; give each item a unique " +
  "field that the schema does not convert, or update the key without the schema";

export class Merge {
  /** The parts of the argument that are the origin of something. */
  private readonly kept = new Set<Contents>();
  /** The returned parts that have no origin. */
  private readonly added = new Set<Contents>();
  /** The parts of each array or field that has got a new one, before and after the change. */
  private readonly replacements: [olds: Contents[], news: Contents[]][] = [];
  /** The changed fields that only the output has, such as defaults. */
  private readonly unstored: Contents[] = [];
  private untraced: Contents | undefined;

  constructor(
    private readonly sources: Sources,
    private readonly origins: Origins,
    private readonly before: Contents,
    private readonly returned: Contents,
  ) {}

  /** Returns the value to store. */
  run(): unknown {
    return this.apply(this.origins.sameAs(this.returned) ?? this.before, this.returned);
  }

  /** Reports hidden data that would be lost although its owner may still be there. */
  findLoss(): SchemaIssue | undefined {
    if (this.untraced) return { message: UNTRACED, path: this.untraced.path };
    if (!this.hasNewObjects) return undefined;
    const isLost = (old: Contents): boolean =>
      !this.kept.has(old) && (this.sources.ownsHidden(old) || partsOf(old).some(isLost));
    const isLostOwner = (old: Contents) =>
      isLost(old) && (this.sources.ownsHidden(old) || !this.origins.isCollection(old));
    const owners = (old: Contents): Contents[] =>
      isLostOwner(old) ? [old] : partsOf(old).filter(isLost).flatMap(owners);
    const complete = new Set<Contents>();
    const replacing = this.replacements.flatMap(([olds, news]) => {
      const lost = olds.filter(isLost).flatMap(owners);
      // An object that sets every hidden field itself has nothing to inherit.
      const names = [...new Set(lost.flatMap((old) => this.sources.hiddenNames(old)))];
      const isFlat = lost.every((old) => old.kind === "object" && !partsOf(old).some(isLost));
      const isComplete = ({ parts }: Contents) => isFlat && names.every((name) => parts.has(name));
      const successors = this.possibleSuccessors(lost, news).filter(({ kind }) => kind !== "other");
      for (const part of successors.filter(isComplete)) complete.add(part);
      return successors;
    });
    const copies = this.findCopies(flatten(this.before).filter(isLostOwner));
    const unclear = replacing.concat(copies).find((part) => !complete.has(part));
    return unclear && { message: UNCLEAR, path: unclear.path };
  }

  /** Reports a change that the output for the new value does not show as it was meant. */
  findMisreading(output: unknown): SchemaIssue | undefined {
    if (this.unstored.length === 0 && this.replacements.length === 0 && !this.hasNewObjects)
      return undefined;
    const after = describe(output);
    const computed = this.unstored.find(({ path, text }) => partAt(after, path)?.text === text);
    if (computed) return { message: COMPUTED, path: computed.path };
    // Output that is stored as new input must not be converted a second time.
    const isGone = (old: Contents) => !this.kept.has(old) && this.sources.of(old) !== undefined;
    const gone = flatten(this.before).filter(isGone);
    const isConverted = (leaf: Contents) => this.sources.of(leaf)?.text !== leaf.text;
    const converted = new Set(gone.flatMap(leavesOf).filter(isConverted).map(textOf));
    const carried = this.replacements
      .flatMap(([olds, news]) => this.possibleSuccessors(olds.filter(isGone), news))
      .concat(this.findCopies(gone))
      .flatMap(leavesOf)
      .filter((leaf) => this.added.has(leaf) && converted.has(leaf.text));
    if (carried.length === 0) return undefined;
    const [meant, read] = [this.returned, after].map((all) => groupBy(leavesOf(all), textOf));
    const unclear = carried.find(
      ({ text }) => (read?.get(text)?.length ?? 0) < (meant?.get(text)?.length ?? 0),
    );
    return unclear && { message: UNCLEAR, path: unclear.path };
  }

  private get hasNewObjects(): boolean {
    return [...this.added].some(({ kind }) => kind !== "other");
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
    this.added.add(part);
    if (part.kind === "other") return part.value;
    const entries = Array.from(
      part.parts,
      ([name, inner]) => [name, this.apply(this.origins.sameAs(inner), inner)] as const,
    );
    if (entries.every(([name, value]) => value === part.parts.get(name)?.value)) return part.value;
    return part.kind === "array" ? entries.map(([, item]) => item) : Object.fromEntries(entries);
  }

  private applyToFields(
    source: Contents,
    old: Contents,
    part: Contents,
    isInArray: boolean,
  ): object {
    const fields = new Map(Object.entries(Object(source.value)));
    for (const name of old.parts.keys()) if (!part.parts.has(name)) fields.delete(name);
    for (const [name, field] of part.parts) {
      const previous = old.parts.get(name);
      const origin = previous ? this.origins.ofField(previous, field) : this.origins.sameAs(field);
      if (previous && !origin) this.replacements.push([[previous], [field]]);
      fields.set(name, this.apply(origin, field, isInArray));
    }
    return Object.fromEntries(fields);
  }

  private applyToItems(source: Contents, old: Contents, part: Contents): unknown[] {
    const origins = this.origins.ofItems(old, part);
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
    const indexes = [...storedIndexes.values()];
    const isReordered = indexes.some((index, at) => index < (indexes[at - 1] ?? 0));
    if (isReordered) results.sort((one, other) => one.index - other.index);
    if (isReordered && this.separatesEqualItems(old, origins)) this.untraced ??= part;
    // Hidden items keep their positions.
    const visible = new Set(indexes);
    let used = 0;
    const items = partsOf(source).flatMap<{ value: unknown }>((item, at) =>
      visible.has(at) ? (results[used++] ?? []) : item,
    );
    return items.concat(results.slice(used)).map(({ value }) => value);
  }

  /** Whether items that differ only in their hidden data were changed in different ways. */
  private separatesEqualItems(
    old: Contents,
    origins: Map<Contents, Contents | undefined>,
  ): boolean {
    const successors = new Map(Array.from(origins, ([item, origin]) => [origin, item]));
    return [...groupBy(partsOf(old), textOf).values()].some(
      (equals) =>
        !areEqual(equals.map((item) => successors.get(item))) &&
        !areEqual(equals.map((item) => this.sources.of(item))) &&
        equals.some((item) => this.sources.containsHidden(item)),
    );
  }

  /** Returns the new parts that neither a mark nor an `id` tells apart from all of `olds`. */
  private possibleSuccessors(olds: readonly Contents[], news: readonly Contents[]): Contents[] {
    const [ids, kinds] = [new Set(olds.map(idOf)), new Set(olds.map(({ kind }) => kind))];
    const gone = new Set(olds);
    const search = (part: Contents): Contents[] => {
      if (!this.added.has(part)) return [];
      if (!kinds.has(part.kind)) return partsOf(part).flatMap(search);
      const copied = this.origins.copiedFrom(part);
      if (copied.length > 0 && !copied.some((old) => gone.has(old))) return [];
      return !idOf(part) || ids.has(undefined) || ids.has(idOf(part)) ? [part] : [];
    };
    return news.flatMap(search);
  }

  /** Returns the new objects, anywhere in the value, that may be copies of `olds`. */
  private findCopies(olds: readonly Contents[]): Contents[] {
    const { origins, sources } = this;
    const lost = new Set(olds.flatMap((old) => (sources.isTraced(old) ? old : flatten(old))));
    // A deep clone has no marks, so any object with the same fields may be a changed copy.
    const isClone = flatten(this.returned).every(
      (part) => !origins.sameAs(part) && origins.copiedFrom(part).length === 0,
    );
    const keyOf = (part: Contents) =>
      idOf(part) ?? (isClone ? [...part.parts.keys()][0] : part.text);
    const objects = [...lost].filter(({ kind }) => kind === "object");
    const byKey = new Map(objects.map((old) => [keyOf(old), old]));
    return [...this.added].filter((part) => {
      const isCopyOf = (old: Contents) => lost.has(old) && (!idOf(old) || idOf(old) === idOf(part));
      if (origins.copiedFrom(part).some(isCopyOf)) return true;
      // An ID is unique only among objects of one type, so the fields must match too.
      const old = part.kind === "object" && byKey.get(keyOf(part));
      return old && [...old.parts.keys()].every((name) => part.parts.has(name));
    });
  }
}
