/** Tests of watches with `initial`. */
import { expect, test } from "bun:test";
import { REFUSED_RETRY_MS } from "../../../src/client/model/limits";
import { testApi } from "../../api/rest/test-api";
import { fakeResponse, problem } from "../fake-network";
import { streaming } from "../scripted-stream";
import { A, createClientFor } from "../three-endpoints";

test("the initial state of an empty store excludes keys set during the read", async () => {
  const { client, network } = createClientFor(A);
  const answerThenWrite = async (request: Request) => {
    const response = await network.backend.api.handle(request);
    await client.txn({ then: ["a", "b"].map((set) => ({ set, value: 1 })) });
    return response;
  };
  network.script(A, answerThenWrite, "up");
  const watch = client.watch({ key: ["a", "b"], initial: true });
  const events = [(await watch.next()).value, (await watch.next()).value];
  await watch.return();
  expect(events).toMatchObject([
    { revision: 0, events: [] },
    { revision: 1, events: [{ key: "a" }, { key: "b" }] },
  ]);
});

test.each([
  ["refuses its revision", "invalid_request", 400, 5],
  ["has a lower revision", "compacted", 410, 0],
])("a mirror reloads every value if a reset store %s", async (_, code, status, writes) => {
  const { client, network } = createClientFor(A);
  await client.set("m/theme", "light");
  await client.set("other", 1);
  // The new store has the same ID, and the key has the same revision in it.
  const reset = testApi();
  await reset.node.put([["m/theme", "dark"]]);
  for (let count = 0; count < writes; count++) await reset.node.put([["other", ""]]);
  const fromReset = (request: Request) => reset.api.handle(request);
  const refusal = () => fakeResponse(status, problem(status, code));
  network.script(A, "up", streaming(1, []), refusal, fromReset);
  using mirror = await network.settle(client.mirror("m/"));
  await network.settle(network.passes(2 * REFUSED_RETRY_MS));
  expect(mirror.get("theme")).toBe("dark");
});
