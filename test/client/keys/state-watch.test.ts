/** Tests of watches with `initial`. */
import { expect, test } from "bun:test";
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
