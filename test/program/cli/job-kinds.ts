/** A queue `mail` with a job of every kind, for the tests of the commands that restore one. */
import { expect } from "bun:test";
import { type Client, UnrecoverableError } from "../../../src/client";

const HOUR_MS = 3_600_000;
const LARGE_RESULT = Uint8Array.from({ length: 800 * 1024 }, (_, at) => at % 251);
const KEEPS = { keepMs: HOUR_MS, backoffMs: HOUR_MS, onEvent: () => {} };

/** Sends a request to a route under `/v1/jobs/`, and returns the response's JSON. */
export type PostJob = (route: string, body: object) => Promise<{ job?: { claim: string } }>;

/** Returns the HTTP claim, and a worker that runs the job `running` until it loses it. */
export async function addEveryKind(client: Client, post: PostJob, { ttl = "1h" } = {}) {
  const queue = client.queue("mail");
  await queue.add("http", { id: "http", priority: 2 });
  const { job } = await post("claim", { queue: "mail", ttl });
  const ids = ["kept", "large", "dead", "retrying", "running"];
  await queue.addMany(ids.map((id) => ({ id, value: id, once: id === "kept", priority: 1 })));
  const started = Promise.withResolvers<void>();
  const worker = await queue.work(({ id }, signal) => {
    if (id === "dead") throw new UnrecoverableError("no address");
    if (id === "retrying") throw new Error("busy");
    if (id !== "running") return id === "large" ? LARGE_RESULT : { sent: true };
    started.resolve();
    return new Promise((resolve) => signal.addEventListener("abort", resolve));
  }, KEEPS);
  await started.promise;
  await queue.addMany([
    { id: "ready", value: "ready", priority: 3, once: true },
    { id: "delayed", value: "delayed", priority: 4, delayMs: HOUR_MS, onceMs: 2 * HOUR_MS },
  ]);
  expect(await queue.counts()).toEqual({ ready: 1, delayed: 2, active: 2, dead: 1 });
  return { claim: job.claim, worker };
}

/** Checks all that remains after the jobs `running`, `http` and `ready` have run. */
export async function expectRestingKinds(client: Client): Promise<void> {
  const queue = client.queue("mail");
  expect(await queue.counts()).toEqual({ ready: 0, delayed: 2, active: 0, dead: 1 });
  expect(
    await Promise.all(["delayed", "retrying", "dead"].map((id) => queue.get(id))),
  ).toMatchObject([
    { state: "delayed", value: "delayed", priority: 4, attempts: 0 },
    { state: "delayed", value: "retrying", priority: 1, attempts: 1 },
    { state: "dead", value: "dead", priority: 1, attempts: 1, error: "no address" },
  ]);
  expect(await queue.result("kept")).toMatchObject({ result: { sent: true } });
  const { result } = await queue.result("large");
  expect(Buffer.compare(result, LARGE_RESULT)).toBe(0);
  for (const id of ["ready", "kept"]) {
    expect(await queue.add(1, { id, once: true })).toMatchObject({ added: false });
  }
  const { items } = await client.page({ prefix: "mail/delayed/~once/" });
  const hours = items.map(({ expires_in_ms, key }) => [key, Math.round(expires_in_ms / HOUR_MS)]);
  expect(hours).toEqual([
    ["mail/delayed/~once/delayed", 2],
    ["mail/delayed/~once/ready", 24],
  ]);
}
