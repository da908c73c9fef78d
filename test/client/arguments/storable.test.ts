/** Tests of which values the client stores, and which it rejects because JSON would change them. */
import { describe, expect, test } from "bun:test";
import { type Client, createClient, JsonText } from "../../../src/client";
import { storable } from "../../../src/client/arguments/storable";
import { FakeNetwork } from "../fake-network";

function clientOnMap() {
  const network = new FakeNetwork();
  const { surroundings } = network;
  return { network, client: createClient({ endpoints: ["127.0.0.1:8081"], surroundings }) };
}

/** Bypasses the types, as values from a database or a library do. */
const setAnything = (client: Client, value: unknown) =>
  client.set("k", value as Parameters<Client["set"]>[1]);

class Point {
  constructor(
    readonly x: number,
    readonly y: number,
  ) {}
}
class Secret {
  readonly #hidden = 1;
  reveal = undefined as unknown;
  constructor() {
    delete this.reveal;
    void this.#hidden;
  }
}
class Named {
  a = 1;
  get [Symbol.toStringTag]() {
    return "Uint8Array";
  }
}
const transferred = () => {
  const bytes = new Uint8Array(4);
  structuredClone(bytes, { transfer: [bytes.buffer] });
  return bytes;
};
const circular = () => {
  const order: Record<string, unknown> = { id: 1 };
  order.lines = [{ order }];
  return order;
};
const nested = (levels: number) => {
  let value: unknown = 1;
  for (let level = 0; level < levels; level++) value = [value];
  return value;
};

describe("a value that JSON would change is refused before anything is sent", () => {
  const refused: readonly (readonly [name: string, value: unknown, detail: string])[] = [
    ["a BigInt", 10n, "value is a BigInt, which JSON cannot hold"],
    ["a BigInt in a row", { rows: [{ id: 1n }] }, "value.rows[0].id is a BigInt"],
    ["a circular object", circular(), "value.lines[0].order is circular"],
    ["NaN", Number.NaN, "value is NaN, which JSON would turn into null"],
    ["Infinity", { "a b": [1, -Infinity] }, 'value["a b"][1] is -Infinity'],
    ["-0", [-0], "value[0] is -0, which JSON would turn into 0"],
    ["undefined", undefined, "value is undefined"],
    ["an empty place in a list", Array.from({ length: 2 }).fill(1, 1), "value[0] is undefined"],
    ["a function", { on: () => 1 }, "value.on is a function"],
    ["a symbol", [Symbol("a")], "value[0] is a symbol"],
    ["a member named by a symbol", { [Symbol("a")]: 1 }, "value has a member named by a symbol"],
    ["a Map", new Map([["a", 1]]), "value is an instance of Map"],
    ["a Set", { tags: new Set(["a"]) }, "value.tags is an instance of Set"],
    [
      "a Map with members",
      Object.assign(new Map([["a", 1]]), { b: 1 }),
      "value is an instance of Map",
    ],
    ["a promise", { user: Promise.resolve(1) }, "value.user is an instance of Promise"],
    ["an Error with members", Object.assign(new Error("a"), { code: 1 }), "instance of Error"],
    ["a RegExp", /a/, "value is an instance of RegExp"],
    ["a file", new Blob(["a"]), "value is an instance of Blob"],
    ["an instance without members", new Secret(), "value is an instance of Secret"],
    ["an invalid Date", { at: new Date(Number.NaN) }, "value.at is an invalid Date"],
    ["a JsonText within JSON", { id: new JsonText("1.0") }, "value.id is JSON text inside"],
    ["raw JSON", [JSON.rawJSON("1.0")], "value[0] is JSON text inside"],
    ["bytes within JSON", { logo: new Uint8Array(2) }, "value.logo is an instance of Uint8Array"],
    ["an ArrayBuffer", new ArrayBuffer(2), "value is an instance of ArrayBuffer"],
    ["numbers of several bytes", new Float64Array(2), "value is an instance of Float64Array"],
    ["bytes that were transferred", transferred(), "value is a buffer whose bytes were"],
    ["an unpaired surrogate", ["a\ud800"], "value[0] has an unpaired surrogate"],
    ["half a pair in a name", { "\ud800": 1 }, "has an unpaired surrogate in its name"],
    ["a list with members", "abc".match(/b/), "value has the member index beside its items"],
    ["endless nesting", nested(100_000), "value is over 512 levels deep"],
  ];
  for (const [name, value, detail] of refused) {
    test(name, async () => {
      const { client, network } = clientOnMap();
      await expect(setAnything(client, value)).rejects.toMatchObject({
        code: "invalid_request",
        message: expect.stringContaining(detail),
        facts: { outcome: "not_applied", retryable: false, endpoint: null },
      });
      expect(network.requests).toEqual([]);
    });
  }

  test("as are other arguments that cannot be sent", async () => {
    const { client, network } = clientOnMap();
    const id = 4n as unknown as number;
    const calls: readonly (() => Promise<unknown>)[] = [
      () => client.set("k", 1, { idempotencyKey: "漢" }),
      () => client.delete("k", { idempotencyKey: "a\nb" }),
      () => client.page({ prefix: "\ud800" }),
      () => client.members.add(id, "127.0.0.1:9084"),
      () => client.transferLeadership(id),
      () => client.txn({ if: [{ key: "k", mod_revision: id }], then: [{ get: "k" }] }),
    ];
    for (const call of calls) {
      await expect(call()).rejects.toMatchObject({
        code: "invalid_request",
        message: expect.stringContaining(" cannot be sent: "),
      });
    }
    expect(network.requests).toEqual([]);
  });
});

describe("a value is stored as JSON.stringify serializes it", () => {
  const stored: readonly (readonly [name: string, value: unknown, kept: unknown])[] = [
    ["a Date as its text", { at: new Date(0) }, { at: "1970-01-01T00:00:00.000Z" }],
    ["an object with toJSON as what that gives", new URL("http://a/b"), "http://a/b"],
    ["a list with toJSON, too", Object.assign([1], { toJSON: () => "a" }), "a"],
    ["an instance of a class as its members", new Point(1, 2), { x: 1, y: 2 }],
    ["an object without its undefined members", { a: 1, b: undefined }, { a: 1 }],
    ["an object without prototype", Object.assign(Object.create(null), { a: 1 }), { a: 1 }],
    ["one object in two places", Array(2).fill({ a: 1 }), [{ a: 1 }, { a: 1 }]],
    ["a member called __proto__", JSON.parse('{"__proto__":1}'), JSON.parse('{"__proto__":1}')],
    ["an object that only calls itself bytes", new Named(), { a: 1 }],
    ["a part of a buffer", Buffer.from("abc").subarray(1), new Uint8Array([98, 99])],
  ];
  for (const [name, value, kept] of stored) {
    test(name, async () => {
      const { client } = clientOnMap();
      await setAnything(client, value);
      expect((await client.get("k"))?.value).toEqual(kept as never);
    });
  }

  test("a BigInt with a toJSON method", async () => {
    const { client } = clientOnMap();
    const prototype = BigInt.prototype as { toJSON?: () => string };
    prototype.toJSON = function () {
      return this.toString();
    };
    try {
      await setAnything(client, { id: 12n });
    } finally {
      delete prototype.toJSON;
    }
    expect((await client.get("k"))?.value).toEqual({ id: "12" });
  });

  test("even if the caller mutates it before a retry", async () => {
    const { client, network } = clientOnMap();
    for (const value of [new Uint8Array([1]), [1]]) {
      network.script("http://127.0.0.1:8081", "request lost", "up");
      const done = client.set("k", value);
      value[0] = 2;
      await network.settle(done);
      expect((await client.get("k"))?.value).toEqual(
        value instanceof Uint8Array ? new Uint8Array([1]) : [1],
      );
    }
  });
});

test("JsonText is sent unchanged and validated by the node", async () => {
  const { client } = clientOnMap();
  await client.set("k", new JsonText(' {"a": [1, null]}'));
  expect((await client.get("k"))?.value).toEqual({ a: [1, null] });
  await expect(client.set("k", new JsonText("12345678901234567890"))).rejects.toMatchObject({
    code: "invalid_request",
    message: expect.stringContaining("cannot read the number 12345678901234567890"),
  });
});

test("rejects a key that is not a string", async () => {
  const client = createClient({ endpoints: ["a:1"] });
  const message = "the key is undefined; it must be a string";
  const refused = { code: "invalid_request", message };
  await expect(client.get(undefined as never)).rejects.toMatchObject(refused);
});

test("raw JSON is stored as its text, and data that only resembles it as data", () => {
  const similar = Object.freeze(Object.assign(Object.create(null), { rawJSON: "1" }));
  expect([JSON.rawJSON("1.0"), similar].map(storable)).toEqual([new JsonText("1.0"), similar]);
});
