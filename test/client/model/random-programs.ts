/**
 * Runs seeded programs on a client and on the model, and reports where their results differ. It
 * also runs on Node, as a bundle: `node BUNDLE URL FIRST_SEED COUNT`.
 */
import { createClient } from "../../../src/client";
import { randomFrom } from "../../support/seeded-random";
import { countVisit, INVALID, readThroughSchema, StoreModel } from "./store-model";

const CALLS_PER_PROGRAM = 40;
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
  if (typeof value !== "number") await new Promise((resolve) => setTimeout(resolve, 1));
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
    ["delete", key],
    ["touch", key, { ttlMs: 9 * HOUR_MS }],
    ["getMany", [key, pick(keys), pick(keys)]],
    ["txn", { if: [condition], then: [{ set: key, value }] }],
    pick([
      ["count", pick(PREFIXES)],
      ["list", { prefix: pick(PREFIXES), reverse: below(2) === 0, limit: pick([1, 100]) }],
      ["deletePrefix", pick(PREFIXES), { all: true }],
      ["transact", moving(key, pick(keys))],
    ]),
  ]);
}

/** Returns what a program may rely on, as text. Revisions depend on the order of unrelated keys. */
async function outcomeOf(target, [method, ...given]) {
  try {
    let result = target[method](...given);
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
  const shown = value instanceof Uint8Array ? `bytes ${Buffer.from(value).toString("hex")}` : value;
  return { key, version, hours, deleted, succeeded, value: shown };
}

/** Returns the differences of one program. Its keys are under a prefix of its own. */
async function runProgram(url, seed) {
  const random = randomFrom(seed);
  const { below, pick } = random;
  const batching = below(4) > 0;
  const awaitedShare = pick([0, 0.1, 0.5, 1]);
  const keys = Array.from({ length: 1 + below(4) }, () => pick(KEYS));
  const spaces = [{ prefix: "" }, ...PREFIXES.map((prefix) => ({ prefix, schema: pick(SCHEMAS) }))];
  const root = `${typeof Bun}/${seed}/`;
  const client = createClient({ endpoints: [url], batching, timeoutMs: 60_000 });
  const model = new StoreModel();
  const checks = [];
  const start = ({ prefix, schema }, call) => {
    const open = (store) => store.namespace(root, {}).namespace(prefix, { schema });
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
    const result = start(space, call);
    // A transaction's keys are not known when it is called, so later calls can overtake it.
    if (call[0] === "transact" || random.random() < awaitedShare) await result;
    // So can calls that are made while an update awaits: see "Order of functions" in the manual.
    if (call[0] === "update" && space.schema?.["~standard"].validate === validateSlowly)
      await result;
  }
  await start(spaces[0], ["list", { prefix: "" }]);
  const differences = [];
  for (const { actual, expected, step } of checks) {
    const texts = [await actual, await expected];
    if (texts[0] !== texts[1])
      differences.push(`${step}: ${texts.map(shorten).join(" instead of ")}`);
  }
  return differences.slice(0, 1);
}

const shorten = (text) => `${text}`.replace(/(.{1,2}?)\1{20,}/gu, "$1…").slice(0, 500);

export async function runPrograms(url, firstSeed, count) {
  const differences = [];
  for (let seed = firstSeed; seed < firstSeed + count; seed++) {
    differences.push(...(await runProgram(url, seed)));
  }
  return differences;
}

if (typeof Bun === "undefined") {
  const [url, firstSeed, count] = process.argv.slice(2);
  console.log(JSON.stringify(await runPrograms(url, Number(firstSeed), Number(count))));
}
