/** `tsc` checks this file: writes have a schema's input type, and reads its output type. */
import type { Client, Namespace, StandardSchema } from "../../../src/client";

type Schema<Input, Output> = StandardSchema<Output> & {
  readonly "~standard": { readonly types?: { readonly input: Input; readonly output: Output } };
};
interface Order {
  price: number;
  note: string;
}
type OrderSchema = Schema<{ price: string; note?: string }, Order>;

export async function writesAndReads(client: Client, schema: OrderSchema): Promise<Order[]> {
  const orders = client.namespace("orders/", { schema });
  await orders.set("a", { price: "1" });
  await orders.namespace("old/").set("a", { price: "1" });
  await orders.queue("new").add({ price: "1" });
  await client.queue("new", { schema }).add({ price: "1" });
  await orders.transact((tx) => tx.set("a", { price: "1" }));
  await client.transact((tx) => tx.namespace("orders/", { schema }).set("a", { price: "1" }));
  await client.transact((tx) => tx.queue("new", { schema }).add({ price: "1" }));
  const output = { price: 1, note: "" };
  const rejectsOutput: typeof output extends Parameters<typeof orders.set<never>>[1] ? never : 1 =
    1;
  return [
    await orders.update("a", (order = output) => ({ ...order, note: `${rejectsOutput}` })),
    await orders.update("a", async (order) => ({ ...order, price: "2" })),
    await client.update("a", (order) => ({ ...order, price: `${order?.price}` }), { schema }),
    (await orders.get("a"))?.value ?? output,
  ];
}

export const withOneType = (
  client: Client,
  schema: Schema<Partial<Order>, Order>,
): Namespace<Order>[] => [
  client.namespace("orders/", { schema }),
  client.namespace<Order>("orders/", { schema }),
  client.namespace<Order>("orders/"),
];

export const withTypeParameter = <Value>(
  client: Client,
  schema: StandardSchema<Value>,
): Namespace<Value>[] => [
  client.namespace<Value>("a/"),
  client.namespace("a/", { schema }).namespace("b/"),
];
