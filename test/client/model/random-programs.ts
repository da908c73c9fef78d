/**
 * Runs seeded programs on a client and on the model, and reports where their results differ. It
 * also runs on Node, as a bundle: `node BUNDLE URL FIRST_SEED COUNT`.
 */
import { createClient } from "../../../src/client";
import { FUNCTION_TURN_MS_MAX } from "../../../src/client/model/limits";
import { streamEarly } from "../../support/client-tuning";
import { randomFrom } from "../../support/seeded-random";
import { runFunctionProgram, sleep } from "./function-programs";
import { countVisit, INVALID, readThroughSchema, StoreModel } from "./store-model";

let clients = 0;

const CALLS_PER_PROGRAM = 40;
const SHORT_LIMIT_MS = 20;
const KNOWS_NESTING = process.getBuiltinModule !== undefined;
const HOUR_MS = 3_600_000;
const PREFIXES = ["", "a", "a/", "é"];
const KEYS = [
  ...[
    "a",
    "b",
    "a/b",
    "a//b",
    "/",
    "a/../b",
    "a/.",
    "é/ü",
    " a b ",
    "?#%2F+&=\\",
    "\n",
    "\ufffd😀",
  ],
  ...["日本".repeat(1000), "a".repeat(20_000)],
];
const VALUES = [
  ...["", "text", "12", '"é\n', INVALID, 0, 7, 1.5, true, null, [1, { a: null }]],
  ...[{ price: 3, hidden: "h" }, { visits: 1 }, Uint8Array.of(), Uint8Array.of(0, 255)],
  ...["v".repeat(70_000), "é".repeat(200_000), new Uint8Array(100_000).fill(7)],
  { price: 1, text: "t".repeat(150_000) },
];

function validate(value) {
  try {
    return { value: readThroughSchema(value) };
  } catch {
    return { issues: [{ message: "is invalid" }] };
  }
}
/** Takes longer for some values than for others, so that a later call could overtake. */
async function validateSlowly(value) {
  if (typeof value !== "number") await sleep(1);
  return validate(value);
}
const SCHEMAS = [undefined, undefined, validate, validateSlowly].map(
  (validate) => validate && { "~standard": { validate } },
);

/** Moves a counter's value to another key. */
const moving = (from, to) => async (tx) => {
  const item = await tx.get(from);
  if (from === to || typeof item?.value !== "number") return tx.count("a");
  tx.delete(from);
  tx.set(to, item.value);
  return item.value;
};

/** What a function awaits. Each returns the item of the function's key, or nothing. */
const BODIES = [
  () => sleep(2),
  (store, key) => store.get(key),
  (store, key) =>
    sleep(1)
      .then(() => store.getMany([key]))
      .then(([item]) => item),
  (store, key) => store.transact((tx) => tx.get(key)),
  (store, key) => store.transact(async (tx) => (await tx.get(key)) && store.get(key)),
];

/** Calls whose function uses only `key`, and at once. Their results show what `body` has seen. */
const WITH_FUNCTION = {
  slowUpdate(store, key, body) {
    const change = async (value) => ({
      ...countVisit(value),
      seen: (await body?.(store, key))?.version ?? 0,
    });
    return store.update(key, change, {});
  },
  readOnly: (store, key, body) =>
    store.transact(async (tx) => [await tx.get(key), await body?.(store, key)]),
  writeIfEven: (store, key, body) =>
    store.transact(async (tx) => {
      const version = (await tx.get(key))?.version ?? 0;
      const seen = await body?.(store, key);
      if (version % 2 === 0) tx.set(key, version);
      return [version, seen];
    }),
  deleteIfPresent: (store, key, body) =>
    store.transact(async (tx) => {
      if (await tx.get(key)) tx.delete(key);
      return body?.(store, key);
    }),
};

/** Returns a method's name and its arguments. */
function drawCall({ below, pick }, keys) {
  const [key, value] = [pick(keys), pick(VALUES)];
  const ttl = { ttlMs: pick([undefined, HOUR_MS, 5 * HOUR_MS]), keepTtl: pick([undefined, true]) };
  const ifRevision = pick([undefined, undefined, undefined, 0, 2 ** 40]);
  const condition = { key: pick(keys), exists: below(2) === 0 };
  return pick([
    ...Array(4).fill(["set", key, value, { ...ttl, ifRevision }]),
    ...Array(3).fill(["get", key]),
    ...Array(2).fill(["update", key, countVisit, ttl]),
    ...Array(2).fill(["increment", key, { by: below(9) - 3, ttlMs: ttl.ttlMs }]),
    ...Object.keys(WITH_FUNCTION).map((name) => [name, key, pick([null, null, ...BODIES])]),
    ["delete", key],
    ["touch", key, { ttlMs: 9 * HOUR_MS }],
    ["getMany", [key, pick(keys), pick(keys)]],
    ["txn", { if: [condition], then: [{ set: key, value }] }],
    pick([
      ["count", pick(PREFIXES)],
      ["list", { prefix: pick(PREFIXES), reverse: below(2) === 0, pageSize: pick([1, 100]) }],
      ["deletePrefix", pick(PREFIXES), { all: true }],
      ["transact", moving(key, pick(keys))],
    ]),
  ]);
}

/** Returns what a program may rely on, as text. Revisions depend on the order of unrelated keys. */
async function outcomeOf(target, [method, ...given]) {
  try {
    let result = WITH_FUNCTION[method]?.(target, ...given) ?? target[method](...given);
    if (result?.[Symbol.asyncIterator]) result = collect(result);
    return JSON.stringify(essentials(await result));
  } catch (error) {
    if (error.code === undefined) throw error;
    return `throws ${error.code}`;
  }
}

async function collect(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

function essentials(result) {
  if (typeof result !== "object" || result === null) return result;
  if (Array.isArray(result)) return result.map(essentials);
  // `update` returns a value, whose fields all count.
  if ("visits" in result) return Object.entries(result).sort();
  const { deleted, expires_in_ms, key, succeeded, value, version } = result;
  const hours = expires_in_ms && Math.round(expires_in_ms / HOUR_MS);
  return { key, version, hours, deleted, succeeded, value: comparable(value) };
}

/** The order of fields does not count, because `update` puts the hidden ones last. */
function comparable(value) {
  if (value instanceof Uint8Array) return `bytes ${Buffer.from(value).toString("hex")}`;
  return value?.constructor === Object ? Object.entries(value).sort() : value;
}

/**
 * Returns a function that creates clients for the keys under a new prefix. `limitMs` replaces the
 * time for which a function keeps its place, so that no result depends on the machine's speed.
 */
function connector(create, url) {
  const root = `${crypto.randomUUID()}/`;
  return (limitMs, batching = true) => {
    const after = (delayMs, callback, limitsCaller) => {
      const isLimit = limitsCaller && delayMs === FUNCTION_TURN_MS_MAX;
      const timer = setTimeout(callback, isLimit ? limitMs() : delayMs);
      return () => clearTimeout(timer);
    };
    const surroundings = { after, defer: (callback) => setImmediate(callback) };
    const client = create({ endpoints: [url], batching, surroundings, timeoutMs: 60_000 });
    // A program is too short to open a batch stream at the usual time.
    if (create === createClient && clients++ % 2 === 1) streamEarly(client);
    return client.namespace(root);
  };
}

/** Returns the steps of one program whose results differ from the model's. */
async function runProgram(connect, seed, limitMs) {
  const random = randomFrom(seed);
  const { below, pick } = random;
  const batching = below(4) > 0;
  const awaitedShare = pick([0, 0.1, 0.5, 1]);
  const keys = Array.from({ length: 1 + below(4) }, () => pick(KEYS));
  const spaces = [{ prefix: "" }, ...PREFIXES.map((prefix) => ({ prefix, schema: pick(SCHEMAS) }))];
  let isAlone = false;
  const client = connect(() => (isAlone ? SHORT_LIMIT_MS : limitMs), batching);
  const model = new StoreModel();
  const checks = [];
  const start = ({ prefix, schema }, call) => {
    const open = (store) => store.namespace(prefix, { schema });
    const actual = outcomeOf(open(client), call);
    const step = `seed ${seed}, call ${checks.length}, ${call[0]} in "${prefix}"`;
    // The model runs in series, without delaying the program.
    const expected = Promise.all([checks.at(-1)?.expected]).then(() =>
      outcomeOf(open(model), call),
    );
    checks.push({ actual, expected, step });
    return actual;
  };
  const used = [pick(spaces), pick(spaces), pick(spaces)];
  for (let at = 0; at < CALLS_PER_PROGRAM; at++) {
    const call = drawCall(random, keys);
    const space = pick(used);
    const [method, , body] = call;
    const hasSlowSchema = space.schema?.["~standard"].validate === validateSlowly;
    const awaits =
      method in WITH_FUNCTION
        ? body !== null || hasSlowSchema
        : method === "update" && hasSlowSchema;
    // "Order of functions" in the manual has both exceptions: a function that awaits where nesting
    // is unknown, and a transaction whose keys depend on what it reads.
    if (awaits && !KNOWS_NESTING) await Promise.all(checks.map(({ actual }) => actual));
    isAlone = awaits && !KNOWS_NESTING;
    const result = start(space, call);
    if (random.random() < awaitedShare || isAlone || method === "transact") await result;
    isAlone = false;
  }
  await start(spaces[0], ["list", { prefix: "" }]);
  const differences = [];
  for (const { actual, expected, step } of checks) {
    const texts = [await actual, await expected];
    if (texts[0] !== texts[1])
      differences.push(`${step}: ${texts.map(shorten).join(" instead of ")}`);
  }
  return differences;
}

const shorten = (text) => `${text}`.replace(/(.{1,2}?)\1{20,}/gu, "$1…").slice(0, 500);

function runFunctions(connect, seed) {
  return runFunctionProgram(() => connect(() => SHORT_LIMIT_MS), seed, SHORT_LIMIT_MS);
}

/** Names the programs that complete with the client that `create` returns, in whatever order. */
export async function completedPrograms(create, url, firstSeed, count) {
  const names = [];
  const isStuck = (difference) => /: throws (conflict|no_answer|timeout)/.test(difference);
  for (let seed = firstSeed; seed < firstSeed + count; seed++) {
    const differences = await runProgram(connector(create, url), seed, SHORT_LIMIT_MS);
    if (!differences.some(isStuck)) names.push(`calls of seed ${seed}`);
    const failures = await runFunctions(connector(create, url), seed);
    if (failures.length === 0) names.push(`functions of seed ${seed}`);
  }
  return names;
}

export async function runPrograms(url, firstSeed, count) {
  const differences = [];
  for (let seed = firstSeed; seed < firstSeed + count; seed++) {
    // No function loses its place here, so a nested call that relied on that would time out.
    differences.push(
      ...(await runProgram(connector(createClient, url), seed, HOUR_MS)).slice(0, 1),
    );
    differences.push(...(await runFunctions(connector(createClient, url), seed)));
  }
  return differences;
}

if (typeof Bun === "undefined") {
  const [url, firstSeed, count] = process.argv.slice(2);
  console.log(JSON.stringify(await runPrograms(url, Number(firstSeed), Number(count))));
}
