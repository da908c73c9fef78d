/** A successful increment counts exactly once, despite network faults. */
import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { seededRandom } from "../../support/seeded-random";
import { type Behaviour, FakeNetwork, fakeResponse, problem } from "../fake-network";
import { increment } from "./counter";

const ENDPOINTS = ["http://a:1", "http://b:2", "http://c:3"];
const CLIENTS = 3;
const INCREMENTS_EACH = 10;
/** The faults of the first requests to each endpoint. Later requests succeed. */
const MOODS = 200;

const noLeader = () => fakeResponse(503, problem(503, "no_leader", { retryable: true }));
const outcomeUnknown = () =>
  fakeResponse(504, problem(504, "outcome_unknown", { outcome: "unknown" }));

test("a counter stays exact when requests and responses are lost", async () => {
  const { pick } = seededRandom("counter");
  const network = new FakeNetwork();
  const behaviours: readonly Behaviour[] = [
    "up",
    "up",
    "answer lost",
    "request lost",
    "refused",
    "frozen",
    noLeader,
    ({ method }) => (method === "GET" ? noLeader() : outcomeUnknown()),
  ];
  for (const endpoint of ENDPOINTS) {
    network.script(endpoint, ...Array.from({ length: MOODS }, () => pick(behaviours)), "up");
  }
  const count = async () => {
    const { surroundings } = network;
    const client = createClient({ endpoints: ENDPOINTS, surroundings, timeoutMs: 300_000 });
    for (let done = 0; done < INCREMENTS_EACH; done++) await increment(client, "counter");
  };
  await network.settle(Promise.all(Array.from({ length: CLIENTS }, count)));
  expect(network.backend.node.items.get("counter")).toMatchObject({
    value: { kind: "json", json: `${CLIENTS * INCREMENTS_EACH}` },
    version: CLIENTS * INCREMENTS_EACH,
  });
  // Checks that the faults actually occurred.
  const sent = network.keysSent.filter((key) => key !== null);
  expect(sent.length).toBeGreaterThan(new Set(sent).size + 20);
});
