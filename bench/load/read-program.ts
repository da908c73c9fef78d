/** A program that makes large calls one after another, with Balsa's client or with `ioredis`. */
import { strictEqual } from "node:assert";
import { randomBytes } from "node:crypto";
import { type LoadReport, loadBalsa, readChoice, serveLoads, startStopwatch } from "./protocol";
import { nextValue, VALUE_BYTES } from "./values";

export interface ReadLoad {
  readonly kind: "present" | "missing" | "bytes" | "getJson" | "setJson";
  readonly seconds: number;
}

interface Reader {
  set(key: string, value: string | Buffer): Promise<unknown>;
  /** Returns null for each key that does not exist. */
  getMany(keys: string[]): Promise<readonly unknown[]>;
  getBytes(key: string): Promise<unknown>;
  setJson(key: string, value: typeof DOCUMENT): Promise<unknown>;
  getJson(key: string): Promise<unknown>;
}

const KEYS = Array.from({ length: 10_000 }, (_, at) => `present/${at}`);
const MISSING_KEYS = KEYS.map((_, at) => `missing/${at}`);
const LARGE_KEY = "large";
const LARGE_BYTES = 1_000_000;
const DOCUMENT_KEY = "document";
/** A table of routes, which has 100 KB as JSON. */
const DOCUMENT = Array.from({ length: 800 }, (_, at) => ({
  path: `/api/v2/${randomBytes(6).toString("hex")}`,
  upstream: { host: `service-${at}.internal`, port: 8_000 + at },
  methods: ["GET", "POST"],
  weight: (at % 20) / 20,
}));

async function connectBalsa(root: string, urls: readonly string[]): Promise<Reader> {
  const client = (await loadBalsa(root, urls))();
  return {
    set: (key, value) => client.set(key, value),
    getMany: (keys) => client.getMany(keys),
    getBytes: async (key) => (await client.get(key))?.value,
    setJson: (key, value) => client.set(key, value),
    getJson: async (key) => (await client.get(key))?.value,
  };
}

async function connectRedis(url: string): Promise<Reader> {
  const { Redis } = await import("ioredis");
  const redis = new Redis(url);
  return {
    set: (key, value) => redis.set(key, value),
    getMany: (keys) => redis.mget(keys),
    getBytes: (key) => redis.getBuffer(key),
    setJson: (key, value) => redis.set(key, JSON.stringify(value)),
    getJson: async (key) => JSON.parse((await redis.get(key)) ?? ""),
  };
}

/** Makes one call, and throws if its result is incomplete. */
async function call(reader: Reader, kind: ReadLoad["kind"]): Promise<void> {
  if (kind === "setJson") {
    await reader.setJson(DOCUMENT_KEY, DOCUMENT);
    return;
  }
  if (kind === "getJson") {
    strictEqual(Object(await reader.getJson(DOCUMENT_KEY)).length, DOCUMENT.length);
    return;
  }
  if (kind === "bytes") {
    strictEqual(Object(await reader.getBytes(LARGE_KEY)).byteLength, LARGE_BYTES);
    return;
  }
  const items = await reader.getMany(kind === "present" ? KEYS : MISSING_KEYS);
  strictEqual(items.filter((item) => item !== null).length, kind === "present" ? KEYS.length : 0);
}

async function runLoad(reader: Reader, { kind, seconds }: ReadLoad): Promise<LoadReport> {
  const [endMs, stop] = [performance.now() + seconds * 1_000, startStopwatch()];
  let operations = 0;
  for (; performance.now() < endMs; operations++) await call(reader, kind);
  return { operations, errors: 0, metrics: stop(operations) };
}

const choice = readChoice();
const reader = await (choice.library === "balsa"
  ? connectBalsa(choice.root, choice.urls)
  : connectRedis(choice.urls[0] ?? ""));
await Promise.all(KEYS.map((key) => reader.set(key, nextValue(VALUE_BYTES))));
await reader.set(LARGE_KEY, randomBytes(LARGE_BYTES));
await reader.setJson(DOCUMENT_KEY, DOCUMENT);
await serveLoads((load: ReadLoad) => runLoad(reader, load));
