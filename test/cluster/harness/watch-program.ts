/**
 * Runs many watchers of one prefix in a separate process, because Bun's connection limit is fixed
 * at startup. Prints each distinct list of received revisions.
 *
 * Usage: bun watch-program.ts PREFIX LAST_VALUE WATCHERS ENDPOINT…
 */
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";

const [prefix = "", last = "", watchers = "", ...endpoints] = process.argv.slice(2);

async function follow(at: number): Promise<string> {
  const first = at % endpoints.length;
  const client = createClient({
    endpoints: [...endpoints.slice(first), ...endpoints],
    timeoutMs: EVENT_MS_MAX,
  });
  const revisions: number[] = [];
  let hasBegun = false;
  for await (const { events, revision } of client.watch({ prefix, progress: true })) {
    if (!hasBegun) console.log("begun");
    hasBegun = true;
    for (const change of events) {
      revisions.push(revision);
      if (change.type === "set" && change.value === last) return revisions.join();
    }
  }
  throw new Error("a watch has ended");
}

const lists = await Promise.all(Array.from({ length: Number(watchers) }, (_, at) => follow(at)));
console.log(JSON.stringify([...new Set(lists)]));
process.exit();
