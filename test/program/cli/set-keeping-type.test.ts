/** Without `--as`, `set` keeps the type of the value that it replaces. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { SET_ATTEMPTS_MAX } from "../../../src/program/cli/set-keeping-type";
import { fakeResponse, problem } from "../../client/fake-network";
import { TestCli } from "./command-line";

const A = "http://127.0.0.1:8081";

function setUp() {
  const cli = new TestCli();
  const { network } = cli;
  const client = createClient({ endpoints: ["http://b:1"], surroundings: network.surroundings });
  const environment = { BALSA_ENDPOINTS: A };
  return {
    network,
    store: (value: unknown) => network.settle(client.set("k", value)),
    read: () => network.settle(client.get("k")),
    set: (args: string[], input?: string) =>
      cli.json(["set", "k", ...args], { environment, input }),
  };
}

test.each([
  [true, "false", false],
  [5, "7\n", 7],
  [{ limit: 10 }, '{"limit":20}', { limit: 20 }],
  [null, "[1]", [1]],
  [null, "ann", "ann"],
  ["true", "false", "false"],
  [Uint8Array.of(1), "7", Uint8Array.of(55)],
])("over %p, the input %p stores %p", async (old, input, expected) => {
  const { read, set, store } = setUp();
  for (const value of [input, "-"]) {
    await store(old);
    expect((await set([value], input)).code).toBe(0);
    expect((await read()).value).toEqual(expected);
  }
});

test.each(["False", "off", "", '{"limit":20'])("%p replaces JSON only with --as", async (text) => {
  const { read, set, store } = setUp();
  await store(true);
  const { code, err } = await set([text]);
  expect([code, err.detail]).toEqual([2, expect.stringContaining("holds JSON (--as text")]);
  expect((await read()).value).toBe(true);
  await set([text, "--as", "text"]);
  expect((await read()).value).toBe(text);
});

test("takes the type of a key that is created between its read and its write", async () => {
  const { network, read, set, store } = setUp();
  const staleRead = async (request: Request) => {
    const response = await network.backend.api.handle(request);
    network.script(A, "up");
    await network.backend.api.handle(
      new Request("http://localhost/set", { method: "POST", body: '{"key":"k","value":true}' }),
    );
    return response;
  };
  network.script(A, staleRead);
  expect((await set(["false"])).code).toBe(0);
  expect(await read()).toMatchObject({ value: false, version: 2 });

  await store(true);
  const conflict = () => fakeResponse(412, problem(412, "precondition_failed"));
  network.script(A, ...Array.from({ length: SET_ATTEMPTS_MAX }, () => ["up", conflict]).flat());
  expect((await set(["false"])).err.detail).toContain("changes too often");
});

test.each([[[]], [["--idempotency-key", "mine"]]])(
  "a retry of an unknown outcome is applied once (%j)",
  async (flags) => {
    const { network, read, set, store } = setUp();
    await store(true);
    network.script(A, "up", "answer lost", "refused");
    const { code, err } = await set(["false", "--timeout", "1s", ...flags]);
    expect(code).toBe(4);
    network.script(A, "up");
    expect((await set(["false", "--idempotency-key", err.idempotency_key])).code).toBe(0);
    expect(await read()).toMatchObject({ value: false, version: 2 });
  },
);

test("an account that cannot read the key stores text", async () => {
  const { network, read, set, store } = setUp();
  await store("old");
  network.script(A, () => fakeResponse(403, problem(403, "forbidden")), "up");
  expect((await set(["7"])).code).toBe(0);
  expect((await read()).value).toBe("7");
});
