/**
 * Compares the client's plain interfaces with the schemas of the API. Nothing runs here: `tsc`
 * rejects a line whose two types differ, in a field, its type or whether it may be absent.
 */
import type { Static, TSchema } from "@sinclair/typebox";
import type * as access from "../src/api/accounts/schemas";
import type * as coordination from "../src/api/coordination/schemas";
import type * as inspection from "../src/api/monitoring/schemas";
import type * as schemas from "../src/api/schemas";
import type * as answers from "../src/client/answers";
import type { Client } from "../src/client/client";
import type * as told from "../src/client/inspection-answers";
import type { Storable } from "../src/client/values";

/** Writes a type out, so that an interface and an intersection can be compared. */
type Plain<T> = T extends object ? { -readonly [Name in keyof T]: Plain<T[Name]> } : T;
type Same<One, Other> =
  (<T>() => T extends Plain<One> ? 1 : 2) extends <T>() => T extends Plain<Other> ? 1 : 2
    ? true
    : false;
/** Rejects a pair of types that are not the same. */
type Expect<_ extends true> = true;
type Is<Answer, Schema extends TSchema> = Same<Answer, Static<Schema>>;

/** What an answer says besides a value, which the client decodes. */
type Facts<Item> = Omit<Item, "value" | "encoding">;
type ItemOf<Page extends { readonly items: readonly unknown[] }> = Facts<Page["items"][number]>;
type ListJson = Static<typeof schemas.ListAnswer>;
type LeaderJson = Static<typeof coordination.LeaderAnswer>;
type LogJson = Static<typeof schemas.LogAnswer>;

export type Checked = [
  Expect<Same<Facts<answers.KeyValue>, Facts<Static<typeof schemas.KeyValueAnswer>>>>,
  Expect<Same<ItemOf<answers.ListPage>, ItemOf<ListJson>>>,
  Expect<Same<Omit<answers.ListPage, "items" | "staleness_ms">, Omit<ListJson, "items">>>,
  Expect<Same<ItemOf<answers.LogPage>, ItemOf<LogJson>>>,
  Expect<Same<Omit<answers.LogPage, "items">, Omit<LogJson, "items">>>,
  Expect<Is<answers.SetAnswer, typeof schemas.SetAnswer>>,
  Expect<Is<answers.DeleteAnswer, typeof schemas.DeleteAnswer>>,
  Expect<Is<answers.LeaseAnswer, typeof coordination.LeaseAnswer>>,
  Expect<Is<answers.LeasePage, typeof coordination.LeasesAnswer>>,
  Expect<Same<Facts<answers.Leader>, Facts<NonNullable<LeaderJson["leader"]>>>>,
  Expect<Is<answers.CompactAnswer, typeof schemas.CompactAnswer>>,
  Expect<Is<answers.StatusAnswer, typeof schemas.StatusAnswer>>,
  Expect<Is<answers.MemberAnswer, typeof schemas.MemberAnswer>>,
  Expect<Is<answers.MembersAnswer, typeof schemas.MembersAnswer>>,
  Expect<Is<answers.RemovedAnswer, typeof schemas.RemovedAnswer>>,
  Expect<Is<answers.TransferAnswer, typeof schemas.TransferAnswer>>,
  Expect<Is<answers.SnapshotAnswer, typeof schemas.SnapshotAnswer>>,
  Expect<Is<answers.Account, typeof access.AccountAnswer>>,
  Expect<Is<answers.MadeAccount, typeof access.MadeAccountAnswer>>,
  Expect<Is<told.InspectAnswer, typeof inspection.InspectAnswer>>,
  Expect<Is<told.TransitionsAnswer, typeof inspection.TransitionsAnswer>>,
  Expect<Is<told.ChartAnswer, typeof inspection.ChartAnswer>>,
  Expect<Is<told.LiveAnswer, typeof inspection.LiveAnswer>>,
  Expect<Is<told.WhyAnswer, typeof inspection.WhyAnswer>>,
];

interface Flag {
  readonly isOn: boolean;
}

/** Compiles while a generic function can pass a value on, as docs/client.md says. */
export const save = <T>(client: Client, key: string, value: T & Storable<T>) =>
  client.set<T>(key, value);

/** Compiles while programs need no casts: for values of their own types, or a missing signal. */
export async function* flagsOf(client: Client, signal?: AbortSignal): AsyncGenerator<Flag> {
  for (const { value } of (await client.page<Flag>({ signal })).items) yield value;
  for await (const { value } of client.list<Flag>({ signal })) yield value;
  const { items } = await client.history<Flag>("flag", { signal });
  for (const change of items) if (change.type === "set") yield change.value;
  for await (const { events } of client.watch<Flag>({ key: "flag", signal })) {
    for (const change of events) if (change.type === "set") yield change.value;
  }
  const { results } = await client.txn<Flag>({ then: [{ get: "flag" }] }, { signal });
  for (const { item } of results ?? []) if (item) yield item.value;
  for await (const leader of client.leaders<Flag>("job", { signal }))
    if (leader) yield leader.value;
}
