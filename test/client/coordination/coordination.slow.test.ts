/** The slow cases of `coordination.test.ts`. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { FakeNetwork, failure } from "../fake-network";

const A = "http://a:1";

test("a lock waiter continues after an outage longer than its TTL", async () => {
  const network = new FakeNetwork();
  const { backend, surroundings } = network;
  network.script(A, "up", (request) => {
    if (network.now < 15_000) throw failure("ECONNREFUSED");
    return backend.api.handle(request);
  });
  const options = { endpoints: [A], surroundings, unreachableTimeoutMs: 1_000 };
  const lock = createClient(options).lock("job", async () => "done");
  expect(await network.settle(lock)).toBe("done");
  expect(network.now).toBeGreaterThanOrEqual(15_000);
  network.script(A, "refused");
  const unreachable = createClient(options).lock("job", () => expect.unreachable());
  await expect(network.settle(unreachable)).rejects.toMatchObject({ code: "unreachable" });
});
