/** `POST /v1/streams`: its limits, and the independence of its subscriptions. */
import { expect, test } from "bun:test";
import { SUBSCRIPTIONS_BYTES_MAX, SUBSCRIPTIONS_MAX } from "../../../../src/model/limits";
import { testApi } from "../test-api";

const { send } = testApi();
const post = (body) => send("POST", "/v1/streams", { body });
const listing = (subscriptions) => JSON.stringify({ subscriptions });

/** Returns the data of the last event of each subscription. */
function lastEvents(text) {
  const last = [];
  for (const [, to, data] of text.matchAll(/event: to\ndata: (.*)\n\nevent: \w+\ndata: (.*)/g)) {
    for (const index of JSON.parse(to)) last[index] = JSON.parse(data);
  }
  return last;
}

test.each([
  ["malformed JSON", "{", 400],
  ["no object", "[[{}]]", 400],
  ["an unknown field", '{"subscriptions":[{}],"more":1}', 400],
  ["no subscriptions", listing([]), 400],
  ["too many subscriptions", listing(Array(SUBSCRIPTIONS_MAX + 1).fill({})), 400],
  ["too many bytes", listing([{ keys: ["k".repeat(SUBSCRIPTIONS_BYTES_MAX)] }]), 413],
])("refuses a body with %s", async (_, body, status) => {
  expect((await post(body)).status).toBe(status);
});

test("fails invalid subscriptions one by one, and ends after the last subscription", async () => {
  const { lease } = (await send("POST", "/v1/leases", { body: '{"ttl":"60s"}' })).json();
  const lock = { lock: "job", lease, idempotency_key: "a", value: "VALUE" };
  const invalid = [null, {}, { keys: [""] }, { keys: ["k"], from: 0 }, { election: 1 }];
  const body = listing([...invalid, { ...lock, lease: "999", idempotency_key: "b" }, lock]);
  const events = lastEvents((await post(body.replaceAll('"VALUE"', "[1.50]"))).text);
  expect(events.map(({ code, name }) => code ?? name)).toEqual([
    ...invalid.map(() => "invalid_request"),
    "lease_not_found",
    "job",
  ]);
  expect((await send("GET", "/v1/locks/job")).text).toContain('"value":[1.50]');
});
