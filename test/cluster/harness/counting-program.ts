/**
 * Clients that increment a counter under one lock. The counter's server rejects stale fencing
 * tokens, so a paused client's late write fails. Reads carry the token too, or a late write could
 * land between the next holder's read and write.
 *
 * Usage: bun counting-program.ts CLIENTS INCREMENTS TTL_MS NUMBER_URL ENDPOINT…
 */
import { createClient, isClientError } from "../../../src/client";

/** Longer than an election takes on a busy machine. */
const ELECTION_MS_MAX = 60_000;

const [clients = "", increments = "", ttlMs = "", url = "", ...endpoints] = process.argv.slice(2);

/** Returns whether the server accepted the new number. */
async function increment(token: number): Promise<boolean> {
  const place = `${url}?token=${token}`;
  const number = Number(await (await fetch(place)).text());
  const { status } = await fetch(place, { method: "POST", body: `${number + 1}` });
  return status === 200;
}

async function count(at: number): Promise<void> {
  const first = at % endpoints.length;
  const client = createClient({ endpoints: [...endpoints.slice(first), ...endpoints] });
  for (let done = 0; done < Number(increments);) {
    const work = async (token: number) => {
      if (await increment(token)) done++;
    };
    try {
      await client.lock("number", work, { ttlMs: Number(ttlMs), timeoutMs: ELECTION_MS_MAX });
    } catch (error) {
      // The lock was lost during the work, but the result still counts.
      if (!isClientError(error, "lease_not_found")) throw error;
    }
  }
}

await Promise.all(Array.from({ length: Number(clients) }, (_, at) => count(at)));
process.exit();
