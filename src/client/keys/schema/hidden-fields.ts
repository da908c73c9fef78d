/** Decides whether the new objects of a result could be copies that have lost hidden fields. */

import type { SchemaIssue } from "../../model/errors";
import { type Origins, readText } from "./origins";
import {
  type Container,
  type Difference,
  issueAt,
  KEEP_UNKNOWN,
  type Part,
  pathKey,
  type Reading,
  textOf,
} from "./reading";

const hiddenIn = ({ differences }: Part): Difference[] =>
  [...differences.values()].filter(({ kind }) => kind === "hidden");

export const visibleNames = ({ differences, stored }: Part): string[] =>
  [...new Set([...Object.keys(stored), ...differences.keys()])].filter(
    (name) => differences.get(name)?.kind !== "hidden",
  );

const newNodes = ({ nodes }: Origins) =>
  nodes.filter(({ origins, value }) => origins.length === 0 && !Array.isArray(value));

/** Whether a new object has a value of a nested one with hidden fields, as its spread would. */
export function mayHaveSpreads(reading: Reading, origins: Origins): boolean {
  const parts = [...reading.parts.values()].filter(
    (part) => part.path.length > 1 && hiddenIn(part).length > 0,
  );
  if (parts.length === 0) return false;
  const fields = new Set(
    newNodes(origins).flatMap(({ value }) =>
      Object.keys(value).map((name) => name + textOf(value[name])),
    ),
  );
  return parts.some((part) =>
    visibleNames(part).some((name) => fields.has(name + readText(part, name))),
  );
}

/**
 * Finds a hidden field whose object is gone, if a new object shares a name or the path with it,
 * and lacks that field. Once a probe has ruled out a spread,
 * an object with a new `id` is a different one.
 */
export function findLostField(origins: Origins, isProbed: boolean): SchemaIssue | null {
  const gone = [...origins.gone].filter((part) => hiddenIn(part).length > 0);
  if (gone.length === 0) return null;
  const goneIds = new Set([...origins.gone].map((part) => readText(part, "id")));
  const isNewEntity = ({ id }: Container) =>
    isProbed && id !== undefined && !goneIds.has(textOf(id));
  const objects = [...newNodes(origins).map(({ value }) => value), ...origins.serialized];
  const [all, withoutNewIds] = [
    byName(objects),
    byName(objects.filter((one) => !isNewEntity(one))),
  ];
  const byPath = new Map(
    newNodes(origins).map(({ path, value }) => [pathKey(path), isNewEntity(value) ? null : value]),
  );
  const whole = origins.nodes.find(({ isAssumed }) => isAssumed)?.value;
  for (const part of gone) {
    const names = visibleNames(part);
    const index = names.includes("id") ? withoutNewIds : all;
    const alike = names.length > 0 ? names.flatMap((name) => index.get(name) ?? []) : objects;
    // The whole value often shares a name with a part, such as `id`, so it must have all.
    const isWholeAlike = whole && names.every((name) => Object.hasOwn(whole, name));
    const successor = byPath.get(pathKey(part.path));
    const copies = [...alike, ...(isWholeAlike ? [whole] : []), ...(successor ? [successor] : [])];
    const lost = hiddenIn(part).find(({ path }) =>
      copies.some((copy) => !Object.hasOwn(copy, path.at(-1) ?? "")),
    );
    const problem = "the schema hides this field, and its object may have been rebuilt without it";
    if (lost) return issueAt(lost.path, problem, KEEP_UNKNOWN);
  }
  return null;
}

/** Returns, for each field name, one object of each shape that has it. */
function byName(objects: readonly Container[]): Map<string, Container[]> {
  const shapes = [...Map.groupBy(objects, (object) => pathKey(Object.keys(object))).values()];
  const fields = shapes.flatMap(([shape = {}]) =>
    Object.keys(shape).map((name) => ({ name, shape })),
  );
  const groups = [...Map.groupBy(fields, ({ name }) => name)];
  return new Map(groups.map(([name, group]) => [name, group.map(({ shape }) => shape)]));
}
