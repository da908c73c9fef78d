/** A counter built on compare-and-swap. */
import { type Client, isClientError } from "../../../src/client";

/** Increments the counter, retrying until the compare-and-swap succeeds. */
export async function increment(client: Client, key: string): Promise<void> {
  for (;;) {
    const found = await client.get(key);
    try {
      const next = Number(found?.value ?? 0) + 1;
      await client.set(key, next, { ifRevision: found?.mod_revision ?? 0 });
      return;
    } catch (error) {
      if (!isClientError(error, "precondition_failed")) throw error;
    }
  }
}
