/** The slow cases of `queue-jobs.test.ts`. */

import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { A, HOUR, jobs, on } from "./queue-jobs-setup";

describe("get, reschedule and cancel", () => {
  test(
    "read little of a backlog",
    on(async ({ client, network, queue, sleep }) => {
      for (let part = 0; part < 4; part++) {
        await queue.addMany(jobs(1500, {}, 1500 * part));
        await sleep(1000 * part);
      }
      await queue.addMany(jobs(1500, { delayMs: HOUR }, 6000));
      let listed = 0;
      const { fetch } = network.surroundings;
      const counting = (url: string, init: RequestInit) => {
        listed += Number(new URL(url).searchParams.get("limit"));
        return fetch(url, init);
      };
      const surroundings = { ...network.surroundings, fetch: counting };
      const other = createClient({ endpoints: [A], surroundings }).queue("q");
      const costOf = async (value: number) => {
        listed = 0;
        expect(await other.get(`j${value}`)).toMatchObject({ value });
        return listed;
      };
      for (const value of [0, 1499, 2222, 4000, 5900])
        expect(await costOf(value)).toBeLessThan(2000);
      expect(await costOf(7400)).toBe(0);
      // Neither a missing hint nor a job that is out of order changes the result.
      await client.deletePrefix("q/jobs/~due");
      await queue.reschedule("j3000", { delayMs: 0 });
      await queue.addMany(jobs(100, {}, 7500));
      for (const value of [7400, 3000]) await costOf(value);
    }),
  );
});
