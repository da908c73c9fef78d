/** A thousand watchers of one prefix each receive every change once while leaders are killed. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { sized } from "../harness/size";

const WATCHERS = sized(200, 1_000);
/** The number of changes before, between and after the kills. */
const CHANGES_BETWEEN = sized(150, 1_000);
const CLIENTS = 64;
const CHANGES_A_SECOND_MAX = 50;
const KILLS = 2;
const LAST = "last";
const TEST_MS_MAX = 300_000;

test(
  `${WATCHERS} watchers get each change once, in order, through ${KILLS} leader kills`,
  () =>
    withCluster({}, async (cluster) => {
      const endpoints = cluster.nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
      const client = createClient({ endpoints });
      await eventually("watches to be enabled", EVENT_MS_MAX, async () =>
        (await client.status()).level > 0 ? true : null,
      );
      const program = join(import.meta.dir, "../harness/watch-program.ts");
      const command = [process.execPath, program, "jobs/", LAST, `${WATCHERS}`, ...endpoints];
      const environment = { ...process.env, BUN_CONFIG_MAX_HTTP_REQUESTS: `${2 * WATCHERS}` };
      await using watching = Bun.spawn(command, { env: environment, stdout: "pipe" });
      const pieces = watching.stdout.pipeThrough(new TextDecoderStream()).getReader();
      let output = "";
      while (output.split("begun").length <= WATCHERS) {
        const { done, value } = await pieces.read();
        if (done) throw new Error(`the watchers have ended: ${output}`);
        output += value;
      }

      const revisions: number[] = [];
      const set = async (key: string, value: string) =>
        revisions.push((await client.set(key, value, { timeoutMs: EVENT_MS_MAX })).revision);
      let isOver = false;
      const write = async (writer: number) => {
        const pauseMs = (CLIENTS * 1_000) / CHANGES_A_SECOND_MAX;
        await pause((writer * pauseMs) / CLIENTS);
        for (let count = 0; !isOver; count++) {
          await Promise.all([set(`jobs/${writer}`, `${count}`), pause(pauseMs)]);
        }
      };
      const moreChanges = () => {
        const total = revisions.length + CHANGES_BETWEEN;
        return eventually(
          `${total} changes`,
          EVENT_MS_MAX,
          () => revisions.length >= total || null,
        );
      };
      const kill = async () => {
        await moreChanges();
        for (let killed = 0; killed < KILLS; killed++) {
          await cluster.failOver();
          await moreChanges();
        }
      };
      const killing = kill().finally(() => {
        isOver = true;
      });
      await Promise.all([
        killing,
        ...Array.from({ length: CLIENTS }, (_, writer) => write(writer)),
      ]);
      await set("jobs/end", LAST);

      output = "";
      for (let piece = await pieces.read(); !piece.done; piece = await pieces.read()) {
        output += piece.value;
      }
      const expected = revisions.toSorted((a, b) => a - b).join();
      expect(JSON.parse(output.slice(output.indexOf("[")))).toEqual([expected]);
      expect(await watching.exited).toBe(0);
    }),
  TEST_MS_MAX,
);
