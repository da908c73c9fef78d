/** The prefix and the schema of a namespace: translates keys, and validates values. */
import { utf8Length } from "../../base/bytes";
import type { SchemaOption } from "../arguments/options";
import { type StandardSchema, validated, validatedItem } from "../arguments/schema";
import { parseValue, storable } from "../arguments/storable";
import { invalidRequestError } from "../http/error-mapping";
import { checkKey, checkPathSegment } from "../http/requests";
import type { OperationAnswer, WatchedChange } from "../model/responses";
import type { WatchedRevision } from "../model/results";
import { JsonText, type NewValue } from "../model/values";
import { KEY_FIELDS, PREFIX_FIELDS, TXN_FIELDS, type Txn } from "./txn";
import type { WatchOptions } from "./watch";

interface ScopedItem {
  readonly key: string;
  readonly key_encoding?: "base64";
  readonly value?: unknown;
}

/** The values that a transaction sets, with their full keys. */
export type NewValues = (readonly [key: string, value: NewValue])[];

/** The scope of the client itself has no prefix and no schema, and changes nothing. */
export class Scope {
  constructor(
    readonly prefix = "",
    readonly schema?: StandardSchema<unknown> | undefined,
  ) {}

  /** Returns the scope of a nested namespace, which inherits the schema unless it has its own. */
  nested(prefix: string, options: SchemaOption<unknown>): Scope {
    return new Scope(this.fullPrefix(prefix), this.schemaOf(options));
  }

  schemaOf({ schema }: SchemaOption<unknown>): StandardSchema<unknown> | undefined {
    return schema ?? this.schema;
  }

  /** Checks the key first, because a missing ID must not become the key `users/undefined`. */
  fullKey(key: string): string {
    checkKey(key);
    checkPathSegment(this.prefix + key);
    return this.prefix + key;
  }

  fullKeys(keys: readonly string[]): string[] {
    if (!Array.isArray(keys)) throw invalidRequestError("the keys must be an array of strings");
    return keys.map((key) => this.fullKey(key));
  }

  fullPrefix(prefix: string): string {
    if (typeof prefix !== "string") {
      throw invalidRequestError(`the prefix is ${typeof prefix}; it must be a string`);
    }
    if (!prefix.isWellFormed()) throw invalidRequestError("the prefix has an unpaired surrogate");
    return this.prefix + prefix;
  }

  /** Translates the options that select keys for a listing. An empty bound stays no bound. */
  fullRange<Range extends Partial<Record<"prefix" | "start" | "end", string | undefined>>>(
    range: Range,
  ): Range {
    if (this.prefix === "") return range;
    const { end, prefix = "", start } = range;
    return {
      ...range,
      prefix: this.fullPrefix(prefix),
      start: start ? this.fullPrefix(start) : undefined,
      end: end ? this.fullPrefix(end) : undefined,
    };
  }

  /** Translates the keys and prefixes of a watch. Without any, it covers the whole namespace. */
  fullTargets({ key, prefix }: WatchOptions): WatchOptions {
    if (this.prefix === "") return {};
    if (key === undefined && prefix === undefined) return { prefix: this.prefix };
    const prefixes = [prefix ?? []].flat().map((one) => this.fullPrefix(one));
    return { key: this.fullKeys([key ?? []].flat()), prefix: prefixes };
  }

  /** Translates the keys of a transaction. Adds the values that it sets to `values`. */
  fullTxn(txn: Txn | JsonText, values: NewValues): Txn | JsonText {
    const isPlain = this.prefix === "" && this.schema === undefined;
    return isPlain ? txn : this.fullPart(txn, values);
  }

  /**
   * Throws `invalid_value` unless the value, as a read would return it, matches the schema. So a
   * namespace can read everything that it has written.
   */
  async checkValue(key: string, value: NewValue): Promise<void> {
    await validated(key, parseValue(value), this.schema, "not_applied");
  }

  /** Returns an item as calls return it: validated, and with a relative key. */
  async present<Item extends ScopedItem>(item: Item, options: SchemaOption<unknown>) {
    return this.relative(await validatedItem(item, this.schemaOf(options)));
  }

  async presentAll<Item extends ScopedItem | null>(
    items: readonly Item[],
    options: SchemaOption<unknown>,
  ): Promise<Item[]> {
    const presented: Item[] = [];
    for (const item of items) presented.push(item && (await this.present(item, options)));
    return presented;
  }

  /** Removes the prefix from the key of an item. */
  relative<Item extends ScopedItem>(item: Item): Item {
    if (this.prefix === "") return item;
    const { key, key_encoding } = item;
    const rest = key_encoding
      ? btoa(atob(key).slice(utf8Length(this.prefix)))
      : key.slice(this.prefix.length);
    return { ...item, key: rest };
  }

  relativeResults(results: readonly OperationAnswer[]): readonly OperationAnswer[] {
    return results.map((result) => ({
      ...result,
      ...(result.key !== undefined && { key: result.key.slice(this.prefix.length) }),
      ...(result.item && { item: this.relative(result.item) }),
      ...(result.items && { items: result.items.map((item) => this.relative(item)) }),
      ...(result.results && { results: this.relativeResults(result.results) }),
    }));
  }

  relativeRevision({ events, revision }: WatchedRevision<unknown>): WatchedRevision<unknown> {
    const relative = (change: WatchedChange<unknown>): WatchedChange<unknown> => ({
      ...this.relative(change),
      ...(change.previous && { previous: this.relative(change.previous) }),
    });
    return { revision, events: events.map(relative) };
  }

  /** Translates a transaction, a condition or an operation. */
  private fullPart(part: object, values: NewValues): Txn {
    if (part instanceof JsonText || ("key_encoding" in part && part.key_encoding)) {
      throw invalidRequestError("a namespace takes neither JsonText transactions nor binary keys");
    }
    const full: Record<string, unknown> = {};
    for (const [name, field] of Object.entries(part)) {
      if (field === undefined) continue;
      if (KEY_FIELDS.includes(name)) full[name] = this.fullKey(field);
      else if (PREFIX_FIELDS.includes(name)) full[name] = this.fullPrefix(field);
      else if (!TXN_FIELDS.includes(name)) full[name] = field;
      else if (field instanceof JsonText) full[name] = this.fullPart(field, values);
      else full[name] = field.map((inner: object) => this.fullPart(inner, values));
    }
    if (typeof full.set !== "string") return full;
    const value = storable(full.value);
    values.push([full.set, value]);
    return { ...full, value } as Txn;
  }
}
