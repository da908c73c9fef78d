/** A refusal that the client reports as `not_applied` after a retry holds for every attempt. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { tuneSessions } from "../../support/client-tuning";
import { FakeNetwork, failure } from "../fake-network";
import { A } from "../three-endpoints";

const KEYS = ["a", "b", "c"];

/** Sends writes whose first attempts fail, and makes the cluster refuse new ones from then on. */
async function writeThroughRefusal(code, path, { isFirstApplied }) {
  const network = new FakeNetwork();
  const { api, node } = network.backend;
  const { projection } = node.simulated.running;
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  tuneSessions(client, { writesBeforeOpening: path.includes("session") ? 1 : 1000 });
  const { lease } = await network.settle(client.leases.grant(60_000));
  await network.settle(network.passes(1));

  let first: Request;
  network.script(
    A,
    async (request) => {
      first = request.clone();
      if (isFirstApplied) await (await api.handle(request)).text();
      if (code === "lease_not_found") {
        await api.handle(new Request(`http://localhost/v1/leases/${lease}`, { method: "DELETE" }));
      } else {
        const kind = code === "corrupt_alarm" ? "corrupt" : "noSpace";
        projection.state.setAlarms([{ kind, member: 1 }]);
      }
      throw failure("ECONNRESET");
    },
    "up",
  );
  const keys = path.includes("batch") ? KEYS : KEYS.slice(0, 1);
  const outcomeOf = (key) =>
    client.set(key, 1, { lease }).then(
      () => "applied",
      (error) => `${error.code} ${error.facts.outcome}`,
    );
  const outcomes = new Set(await network.settle(Promise.all(keys.map(outcomeOf))));
  const sent = `${first.url} ${first.headers.get("idempotency-key")} ${await first.clone().text()}`;
  expect(sent.includes("/v1/batch")).toBe(path.includes("batch"));
  expect(sent.includes("bs1-")).toBe(path.includes("session"));
  return { api, first, outcomes: [...outcomes], projection };
}

describe.each(["lease_not_found", "corrupt_alarm", "out_of_space"])("%s", (code) => {
  const paths = ["alone", "in a batch", "in a session", "in a batch and a session"];

  test.each(paths)("does not hide an attempt that was applied %s", async (path) => {
    const { outcomes } = await writeThroughRefusal(code, path, { isFirstApplied: true });
    expect(outcomes).toEqual(["applied"]);
  });

  test.each(paths)("also holds for an attempt that arrives late %s", async (path) => {
    const result = await writeThroughRefusal(code, path, { isFirstApplied: false });
    const { api, first, outcomes, projection } = result;
    expect(outcomes).toEqual([`${code} not_applied`]);
    projection.state.setAlarms([]);
    expect(await (await api.handle(first)).text()).toContain(code);
    expect(projection.size).toBe(0);
  });
});
