/**
 * Many clients increment a number in a file under one lock, while leaders are killed and holders
 * are paused beyond their TTL. The file's writer rejects stale fencing tokens.
 */
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { sized } from "../harness/size";

const PROGRAMS = 4;
const CLIENTS = 100;
const INCREMENTS = sized(1, 10);
const TTL_MS = 2_000;
const READINGS_BEFORE_KILL = 10;
/** After this many reads of the number, the reader is paused before it can write. */
const READINGS_BETWEEN_PAUSES = sized(40, 300);
const TEST_MS_MAX = 300_000;

test(
  `${CLIENTS} clients increment a counter under one lock without lost updates`,
  () =>
    withCluster({}, async (cluster) => {
      const endpoints = cluster.nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
      const client = createClient({ endpoints });
      await eventually("locks to be enabled", EVENT_MS_MAX, async () =>
        (await client.status()).level > 1 ? true : null,
      );
      const file = join(cluster.folder, "number");
      writeFileSync(file, "0");
      let readings = 0;
      let refused = 0;
      let greatestToken = 0;
      const pauses: Promise<void>[] = [];
      /** Pauses the holder's process until it has lost the lock and its token is outdated. */
      const pauseHolder = async (holder: Bun.Subprocess) => {
        holder.kill("SIGSTOP");
        // All other waiters may be in the paused process, so this one joins them.
        const fence = (token: number) => {
          greatestToken = Math.max(greatestToken, token);
        };
        await client.lock("number", fence, { ttlMs: EVENT_MS_MAX, timeoutMs: EVENT_MS_MAX });
        holder.kill("SIGCONT");
      };
      const server = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        // A paused holder keeps its connection.
        idleTimeout: 0,
        async fetch(request) {
          const { pathname, searchParams } = new URL(request.url);
          const token = Number(searchParams.get("token"));
          const written = await request.text();
          if (token < greatestToken) {
            refused++;
            return new Response("an older token", { status: 409 });
          }
          greatestToken = token;
          if (request.method === "GET") {
            if (++readings % READINGS_BETWEEN_PAUSES === 0) {
              pauses.push(pauseHolder(programs[Number(pathname.slice(1))]));
            }
            return new Response(readFileSync(file));
          }
          writeFileSync(file, written);
          return new Response("written");
        },
      });
      const program = join(import.meta.dir, "../harness/counting-program.ts");
      const counts = [CLIENTS / PROGRAMS, INCREMENTS, TTL_MS].map(String);
      const programs = Array.from({ length: PROGRAMS }, (_, at) => {
        const url = `http://127.0.0.1:${server.port}/${at}`;
        return Bun.spawn([process.execPath, program, ...counts, url, ...endpoints]);
      });
      const ended = Promise.all(programs.map(({ exited }) => exited));
      try {
        await eventually(
          "the first increments",
          EVENT_MS_MAX,
          () => readings >= READINGS_BEFORE_KILL || null,
        );
        await cluster.failOver();
        expect(await ended).toEqual(programs.map(() => 0));
        await Promise.all(pauses);
      } finally {
        for (const one of programs) one.kill("SIGKILL");
        await server.stop(true);
      }
      expect(readFileSync(file, "utf8")).toBe(`${CLIENTS * INCREMENTS}`);
      expect(refused).toBeGreaterThan(0);
    }),
  TEST_MS_MAX,
);
