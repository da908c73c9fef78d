/** What every application does with the query of a request. It is copied into each of them. */

/** Returns a result as text that survives in HTML. */
export async function operate(client, { key, op, value }) {
  const operations = {
    get: async () => (await client.get(key))?.value ?? "absent",
    set: async () => (await client.set(key, value)).key,
    /** A framework must not memoize the second read. */
    reread: async () => {
      await client.get(key);
      await client.set(key, value);
      return (await client.get(key)).value;
    },
    /** Concurrent calls would share batches, and turns on a key, with other requests. */
    count: async () => {
      const limit = { limit: 40, windowMs: 600_000 };
      const [count, { allowed }] = await Promise.all([
        client.increment(key),
        client.rateLimit(`${key}-limit`, limit),
        client.get(`${key}-other`),
      ]);
      return `${count},${allowed}`;
    },
  };
  return `result(${await operations[op ?? "get"]()})`;
}

export const queryOf = (request) => Object.fromEntries(new URL(request.url).searchParams);
