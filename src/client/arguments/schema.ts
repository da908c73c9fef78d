/** Schemas that validate the values that are read. */

import type { Outcome } from "../../model/errors";
import { invalidValue } from "../http/error-mapping";
import type { SchemaIssue } from "../model/errors";
import type { StoredValue } from "../model/values";

/**
 * The part of Standard Schema (standardschema.dev) that the client uses. Zod and Valibot implement
 * it.
 */
export interface StandardSchema<Output> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validated<Output> | Promise<Validated<Output>>;
  };
}
type Validated<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** The part of Standard Schema that declares which type a schema accepts. */
export interface DeclaresInput<Declared> {
  readonly "~standard": {
    readonly validate: unknown;
    readonly types?: { readonly input: Declared } | undefined;
  };
}

/**
 * The type that writes take if reads return `Output`. That is the input of the schema, if it
 * declares one. A call without a schema or type argument inherits its namespace's `Input`.
 */
export type InputOf<Declared, Output, Stored, Input> = unknown extends Declared
  ? IfSame<Stored, Input, Output, IfSame<Output, Stored, Input, Output>>
  : Declared;
type IfSame<One, Other, Then, Else> = [One, Other] extends [Other, One] ? Then : Else;

/** What the function of `update` returns: unchanged parts are output, and changed ones input. */
export type Changed<Output, Input> = Returned<Output | NotInferred<Mixed<Output, Input>>>;
/** `NoInfer`, for compilers before TypeScript 5.4. */
type NotInferred<Type> = [Type][Type extends unknown ? 0 : never];
type Returned<Value> = Value | Promise<Value>;
type Mixed<Output, Input> = [Output, Input] extends [Input, Output]
  ? Output
  : [Output, Input] extends [object, object]
    ? { [Name in keyof Input]: Mixed<Output[Name & keyof Output], Input[Name]> }
    : Output | Input;

/** Returns the output of `schema` for the value. Throws `invalid_value` on a mismatch. */
export async function validated<Value>(
  key: string,
  value: StoredValue,
  schema: StandardSchema<Value> | undefined,
  outcome: Outcome = null,
): Promise<Value> {
  // Without a schema, the caller's type is trusted.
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
export async function validatedItem<Validatable extends Item>(
  item: Validatable,
  schema: StandardSchema<unknown> | undefined,
  outcome: Outcome = null,
): Promise<Validatable> {
  if (!schema || item.value === undefined) return item;
  const value = await validated(item.key ?? "", item.value as StoredValue, schema, outcome);
  return { ...item, value };
}

/** Validates the items in order, so that the error names the first mismatch. */
export async function validatedItems<Validatable extends Item>(
  items: readonly Validatable[],
  schema: StandardSchema<unknown> | undefined,
  outcome: Outcome = null,
): Promise<readonly Validatable[]> {
  if (!schema) return items;
  const checked: Validatable[] = [];
  for (const item of items) checked.push(await validatedItem(item, schema, outcome));
  return checked;
}
