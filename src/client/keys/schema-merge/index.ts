/**
 * This folder is deprecated and frozen. It keeps `update` working for programs that pass a schema
 * without `asStored`. Their function sees the schema's output, which can lack stored fields or have
 * converted ones, so only its changes are applied to the stored value.
 */

import { web } from "../../../base/web-globals";
import { type StandardSchema, validated } from "../../arguments/schema";
import { parseValue, storable } from "../../arguments/storable";
import { invalidValue } from "../../http/error-mapping";
import type { ClientError, SchemaIssue } from "../../model/errors";
import type { NewValue, StoredValue } from "../../model/values";
import { describe, flatten } from "./contents";
import { Merge } from "./merge";
import { type Matches, Origins } from "./origins";
import {
  findComputedField,
  findDoubleConversion,
  findDoubtfulHeir,
  findDoubtfulTwin,
  findLostData,
  findOverwrittenValue,
  findSharedData,
  findStaleField,
} from "./refusals";
import { Sources } from "./sources";

const refusal = (key: string, issue: SchemaIssue): ClientError =>
  invalidValue(key, [issue], "not_applied", "was not updated");

/** Calls `run` with the schema's output, and merges its changes. See `applyUpdate`. */
export async function mergeUpdate(
  key: string,
  stored: StoredValue | undefined,
  schema: StandardSchema<unknown>,
  run: (value: unknown) => Promise<unknown>,
): Promise<{ readonly next: NewValue; readonly output: unknown }> {
  // A schema can return parts of its input, so it gets a copy.
  const read = (value: StoredValue) =>
    validated(key, web.structuredClone(value), schema, "not_applied");
  const before = describe(stored === undefined ? undefined : await read(stored));
  const sources = await Sources.trace(schema, [describe(stored), before]);
  const origins = new Origins(sources, before);
  let returned = before;
  const mergeWith = async (moves: Matches) => {
    const merge = new Merge(sources, origins, before, returned, moves);
    const next = storable(merge.run());
    const doubt =
      findLostData(merge) ??
      findDoubtfulHeir(merge) ??
      findDoubtfulTwin(merge) ??
      findSharedData(merge);
    if (doubt) throw refusal(key, doubt);
    const output = await read(parseValue(next));
    const issue =
      findComputedField(merge, output) ??
      findDoubleConversion(merge, output) ??
      findOverwrittenValue(merge) ??
      (await findStaleField(merge, output));
    if (issue) throw refusal(key, issue);
    return { next, output };
  };
  try {
    returned = describe(await run(origins.argument));
    const moves = origins.findMoves(returned);
    return await mergeWith(moves).catch((error: unknown) => {
      if (moves.size === 0) throw error;
      // The other array may reject the stored form of a copy, for example without its defaults.
      return mergeWith(new Map()).catch(() => Promise.reject(error));
    });
  } finally {
    origins.unmark(flatten(returned));
  }
}
