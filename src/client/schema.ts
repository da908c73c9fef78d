/** Schemas that validate the values that are read. */

import type { Outcome } from "../model/errors";
import type { SchemaIssue } from "./errors";
import { invalidValue } from "./faults";
import type { StoredValue } from "./values";

/**
 * A schema of any library that follows Standard Schema (standardschema.dev), such as Zod or
 * Valibot: the part of its interface that reads need.
 */
export interface StandardSchema<Output> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validated<Output> | Promise<Validated<Output>>;
  };
}
type Validated<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** The value as `schema` gives it back. **Errors**: `invalid_value` for one that does not fit. */
export async function validated<Value>(
  key: string,
  value: StoredValue,
  schema: StandardSchema<Value> | undefined,
  outcome: Outcome = null,
): Promise<Value> {
  // Without a schema nothing is known of the value but what the caller says.
  if (!schema) return value as Value;
  const result = await schema["~standard"].validate(value);
  if (result.issues === undefined) return result.value;
  throw invalidValue(key, result.issues, outcome);
}

interface Item {
  readonly key: string | null;
  readonly value?: unknown;
}

/** The item with its validated value. Deletions and keys without values pass unchanged. */
export async function validatedItem<One extends Item>(
  item: One,
  schema: StandardSchema<unknown> | undefined,
  outcome: Outcome = null,
): Promise<One> {
  if (!schema || item.value === undefined) return item;
  const value = await validated(item.key ?? "", item.value as StoredValue, schema, outcome);
  return { ...item, value };
}

/** Validates the items in order, so that the error names the first one that does not fit. */
export async function validatedItems<One extends Item>(
  items: readonly One[],
  schema: StandardSchema<unknown> | undefined,
  outcome: Outcome = null,
): Promise<readonly One[]> {
  if (!schema) return items;
  const checked: One[] = [];
  for (const item of items) checked.push(await validatedItem(item, schema, outcome));
  return checked;
}
