/** The times and nodes in the error of a call that ran out of time are the true ones. */
import { expect, test } from "bun:test";
import { A, B, C, createClientFor, noLeader } from "../three-endpoints";

async function failedWrite({ client, network }) {
  const startedAtMs = network.now;
  const error = await network.settle(client.set("name", 1).catch((thrown) => thrown));
  return { error, elapsedMs: Math.round(network.now - startedAtMs) };
}

test("a timeout states the time of the whole call, and what every node did", async () => {
  const setup = createClientFor(A, B, C);
  setup.network.script(A, noLeader, "frozen");
  setup.network.script(B, noLeader, "refused");
  setup.network.script(C, "frozen");
  const { elapsedMs, error } = await failedWrite(setup);
  expect(error).toMatchObject({ code: "no_answer", facts: { outcome: "unknown" } });
  const attempts = setup.network.keysSent.length;
  expect(error.message).toContain(`the call made ${attempts} attempts in ${elapsedMs} ms`);
  for (const part of [`from ${A}`, `${B} (connection refused)`, `from ${C}`]) {
    expect(error.message).toContain(part);
  }
});

test("a frozen node does not hide the diagnosis of another", async () => {
  const setup = createClientFor(A, B);
  setup.network.script(A, noLeader);
  setup.network.script(B, "frozen");
  const { error } = await failedWrite(setup);
  expect(error.message).toContain("it is no_leader");
});

test("the response of a node that has stopped since is marked as outdated", async () => {
  const setup = createClientFor(A);
  setup.network.script(A, noLeader, "refused");
  expect((await failedWrite(setup)).error).toMatchObject({
    code: "no_leader",
    message: `it is no_leader; that node then became unreachable: ${A} (connection refused)`,
    facts: { outcome: "not_applied" },
  });
});
