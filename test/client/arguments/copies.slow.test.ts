/** The slow cases of `copies.test.ts`. */

import { describe, expect, test } from "bun:test";
import { publicMethodsOf } from "../../../scripts/manual-tables/calls";
import { nameOf } from "../../../scripts/manual-tables/source";
import { createClient } from "../../../src/client";
import { FakeNetwork } from "../fake-network";
import { A, CLASSES, Loan, schema } from "./copies-setup";

/** A sample for each name of a parameter. `Class.method.parameter` takes precedence. */
const SAMPLES = {
  key: "k",
  keys: ["k", "other"],
  prefix: "k",
  name: "ann",
  role: "staff",
  administrator: "root",
  password: "a long passphrase",
  machine: "raft",
  peerAddress: "10.0.0.4:9081",
  id: 1,
  to: 1,
  revision: 1,
  ttlMs: 60_000,
  lease: "1",
  value: { list: [1, { deep: 2 }] },
  "Namespace.set.value": new Uint8Array([1, 2]),
  "Queue.add.value": new Uint8Array([1, 2]),
  jobs: [{ id: "new", value: { list: [1] } }, { value: new Uint8Array([1]) }],
  txn: {
    if: [{ key: "k", ne: { value: { list: [1] } } }],
    then: [{ set: "bytes", value: new Uint8Array([1]) }, { then: [{ get: "k" }] }],
  },
  account: { name: "ann", read: ["a/"], certificate: true },
  rights: { read: ["a/"], write: ["b/"], cluster: "none" },
  "Accounts.setRole.rights": { permissions: [{ access: "read", prefix: "a/" }] },
  work: () => "done",
  change: () => 7,
  handler: () => {},
  listener: () => {},
  "Queue.id": "job",
  "DeadLetters.id": "job",
  "TransactionQueue.id": "job",
};

/** Options besides `timeoutMs` and `signal`. A late read of an absent option is noticed too. */
const OPTIONS = {
  get: { schema },
  set: { ttlMs: 60_000 },
  touch: { ttlMs: 60_000 },
  increment: { by: 2 },
  rateLimit: { limit: 1, windowMs: 60_000, idempotencyKey: "mine" },
  txn: { idempotencyKey: "mine", schema },
  list: { pageSize: 1 },
  watch: { key: ["k"], prefix: ["other"], initial: true },
  lock: { value: { list: [1] } },
  elect: { value: new Uint8Array([1]) },
  reschedule: { delayMs: 1000 },
};

/** A client whose first attempt of each request is refused, so that every call must retry. */
function world() {
  const network = new FakeNetwork();
  const sent: string[] = [];
  let isUp = false;
  const fetch = (url, init) => {
    isUp = !isUp;
    network.script(A, isUp ? "refused" : "up");
    const { body = "", headers, method } = init;
    sent.push(`${method} ${url} ${JSON.stringify(headers)} ${body}`);
    return network.surroundings.fetch(url, init);
  };
  const surroundings = { ...network.surroundings, fetch };
  return { client: createClient({ endpoints: [A], surroundings }), network, sent };
}

/** Makes one call, and returns its requests and its error. */
async function observe(
  withInstance,
  method: string,
  samples,
  changesArguments: boolean,
  wrapOptions = (options) => options,
) {
  const { client, network, sent } = world();
  await network.settle(client.txn({ then: ["k", "n/k"].map((set) => ({ set, value: 1 })) }));
  await network.settle(client.queue("mail").add(1, { id: "job" }));
  const loan = new Loan();
  const use = async (instance) => {
    // The calls on keys have to wait for this one.
    if (instance.deletePrefix) void client.set(instance === client ? "k" : "n/k", 2);
    const lend = ([name, one]) =>
      name === "options" ? wrapOptions(loan.lend(one, name)) : loan.lend(one, name);
    const returned = instance[method](...samples.map(lend));
    if (changesArguments) loan.change();
    if (returned?.next === undefined) return void (await returned);
    await Promise.race([returned.next(), network.passes(1000)]);
    await returned.return();
  };
  const error = await network.settle(withInstance(client, use).catch((thrown) => thrown));
  return { error: error?.message, lateReads: loan.lateReads, sent };
}

function samplesOf(className: string, { key, params }) {
  const method = nameOf(key);
  return params.map((parameter) => {
    const name = nameOf(parameter.left ?? parameter);
    const common = { signal: new AbortController().signal, timeoutMs: 5000 };
    if (name === "options") {
      const own = /^(Namespace|Client|Transaction)$/.test(className) || method === "reschedule";
      return [name, { ...common, ...(own && OPTIONS[method]) }];
    }
    const sample =
      SAMPLES[`${className}.${method}.${name}`] ?? SAMPLES[`${className}.${name}`] ?? SAMPLES[name];
    if (sample === undefined) throw new Error(`add a sample for ${className}.${method}.${name}`);
    return [name, sample];
  });
}

describe.each(Object.entries(CLASSES))("%s", (title, [file, withInstance]) => {
  const [className] = title.split(" ");
  const methods = publicMethodsOf(`src/client/${file}`, className).filter(
    ({ params, type }) => type === "ClassMethod" && params.length > 0,
  );
  test.each(methods.map((method) => [nameOf(method.key), method]))("%s", async (name, method) => {
    const samples = samplesOf(className, method);
    const unchanged = await observe(withInstance, name, samples, false);
    // An invalid sample would end the call before it waits.
    expect(unchanged.error ?? "").not.toMatch(/has no (option|field)|must be|is not a function/);
    expect(await observe(withInstance, name, samples, true)).toEqual(unchanged);
    expect(await observe(withInstance, name, samples, true, Object.create)).toEqual(unchanged);
  });
});

class WithGetters {
  #key = "";
  get idempotencyKey() {
    return this.#key;
  }
  start(key) {
    this.#key = key;
    return this;
  }
}
const withField = (options) => (key) => Object.assign(options, { idempotencyKey: key });

test.each([
  ["a plain object", () => withField({})],
  ["an object without a prototype", () => withField(Object.create(null))],
  [
    "an instance",
    (options = new WithGetters()) =>
      (key) =>
        options.start(key),
  ],
  [
    "an object with a hidden field",
    () => withField(Object.defineProperty({}, "idempotencyKey", { writable: true })),
  ],
])("writes that wait keep the keys that they got in %s", async (_, reuse) => {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  const withKey = reuse(undefined);
  const counts = ["a", "b", "c", "b"].map((key) => client.increment("n", withKey(key)));
  expect(await network.settle(Promise.all(counts))).toEqual([1, 2, 3, 2]);
});
