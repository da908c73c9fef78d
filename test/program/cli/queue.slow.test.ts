/** The slow cases of `queue.test.ts`. */

import { describe, expect, test } from "bun:test";
import type { TestCli } from "./command-line";
import { ready, setUp } from "./queue-setup";

describe("the list of queues", () => {
  const fill = async (cli: TestCli, count: number, keyOf: (index: number) => string) => {
    for (let from = 0; from < count; from += 1_000) {
      await cli.node.put(Array.from({ length: 1_000 }, (_, at) => [keyOf(from + at), ""]));
    }
  };

  test("finds queues beside and inside large prefixes", async () => {
    const queues = ["a", "tenants/acme/mail", "users/15555/mail", "users/mail", "\u{10ffff}"];
    const { cli, names } = await setUp(...queues.map((name) => ready(name)));
    await fill(cli, 50_000, (index) => `users/${index}`);
    await fill(cli, 2_000, (index) => `tenants/acme/${"x".repeat(index % 2 ? 1 : 2_000)}${index}`);
    await fill(cli, 1_000, (index) => `b\xff${index}`);
    const { err, out } = await cli.json(["queue"]);
    expect(err).toBe("");
    expect(out.complete).toBe(true);
    expect(out.items.map(({ name }) => name)).toEqual(queues);
    expect((await cli.run(["queue", "list", "--prometheus"])).code).toBe(0);
    expect(await names("list", "users/1")).toEqual(["users/15555/mail"]);
  });
});
