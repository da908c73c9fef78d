// biome-ignore-all lint/style/noNonNullAssertion: applications write them, and nothing here runs.
/** Only compiled, by `manual-types.test.ts`: the types of real schemas, with `asStored` too. */
import { asStored, type Client, type StandardSchema } from "@balsa/client";
import * as v from "valibot";
import { z } from "zod";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? 1 : 0;
/** Compiles only if the value has exactly the expected type. */
declare function typeOf<Actual>(value: Actual): {
  is<Expected>(...mismatch: Same<Actual, Expected> extends 1 ? [] : [never]): void;
};
declare const client: Client;

const ZodUser = z.object({
  state: z.enum(["open", "closed"]),
  role: z.string().default("reader"),
  tags: z.string().transform((text) => text.split(",")),
  born: z.coerce.date(),
});
const ValibotUser = v.object({
  state: v.picklist(["open", "closed"]),
  role: v.optional(v.string(), "reader"),
  tags: v.pipe(
    v.string(),
    v.transform((text) => text.split(",")),
  ),
  born: v.pipe(v.unknown(), v.transform(Number)),
});
const ann = { state: "open", tags: "a,b", born: 0 } as const;

export async function withZod() {
  const users = client.namespace("users/", { schema: asStored(ZodUser) });
  const user = (await users.namespace("old/").get("ann"))!.value;
  typeOf(user).is<z.input<typeof ZodUser>>();
  typeOf(user.role).is<string | undefined>();
  typeOf(user.tags).is<string>();
  typeOf(user.born).is<unknown>();
  await users.set("ann", ann);
  await users.queue("new").add(user);
  await users.transact(async (tx) => tx.set("bob", { ...(await tx.get("ann"))!.value, tags: "" }));
  const closed = await users.update("ann", (old = ann) => ({ ...old, state: "closed" }));
  typeOf(closed).is<typeof user>();
  await client.set("copy", { users: [user] });
  const schema = asStored(asStored(ZodUser));
  typeOf((await client.get("ann", { schema }))!.value).is<typeof user>();
  typeOf((await client.mirror("users/", { schema })).get("ann")!).is<typeof user>();
  for await (const { value } of client.list({ schema })) typeOf(value).is<typeof user>();
  await client.update("ann", (old) => ({ ...old!, state: "closed" }), { schema });
  // @ts-expect-error The output of the schema is not its input.
  await users.set("ann", ZodUser.parse(user));
  // @ts-expect-error The same holds for `update`.
  await users.update("ann", (old) => ZodUser.parse(old));
}

export async function withValibot() {
  const schema = asStored(ValibotUser);
  const user = await client.update("ann", (old) => ({ ...old!, state: "closed" }), { schema });
  typeOf(user).is<v.InferInput<typeof ValibotUser>>();
  await client.transact((tx) => tx.namespace("users/", { schema }).set("ann", user));
  // @ts-expect-error The output of the schema is not its input.
  await client.queue("new", { schema }).add(v.parse(ValibotUser, user));
}

export async function withOtherSchemas(undeclared: StandardSchema<{ state: "open" | "closed" }>) {
  const read = async <Value>(schema: StandardSchema<Value>) =>
    (await client.get("a", { schema }))!.value;
  typeOf(await read(asStored(undeclared))).is<{ state: "open" | "closed" }>();
  typeOf(await read(asStored(z.coerce.number()))).is<unknown>();
  await client.update("a", (old) => ({ ...old, state: "closed" }), { schema: undeclared });
  await client.update("a", (n = 0) => n + 1, { schema: asStored(z.number().default(0)) });
}

export async function updatesOfEnums() {
  const schema = ZodUser;
  const user = await client.update("a", (old) => ({ ...old!, state: "closed" }), { schema });
  typeOf(user).is<z.output<typeof ZodUser>>();
  await client.update("a", async (old) => ({ ...old!, state: "closed" }), { schema });
  await client.update("a", (old) => ({ ...old!, state: "closed" }), { schema: ValibotUser });
  const nested = z.object({ rows: z.array(z.object({ level: z.literal([1, 2]) })) });
  await client.update("a", (old) => ({ rows: [...old!.rows, { level: 2 }] }), { schema: nested });
  // @ts-expect-error The enum has no such member.
  await client.update("a", (old) => ({ ...old!, state: "gone" }), { schema });
}

export async function otherUpdates<Value>(
  schema: StandardSchema<Value>,
  value: Value,
  change: (old: Value | undefined) => Value,
) {
  typeOf(await client.update("a", () => ({ n: 1, on: true }))).is<{ n: number; on: boolean }>();
  typeOf(await client.update("a", (n: number = 0) => n + 1)).is<number>();
  await client.update<Value>("a", (old) => old ?? value);
  await client.update("a", (old) => old ?? value, { schema });
  await client.update("a", change, { schema });
}
