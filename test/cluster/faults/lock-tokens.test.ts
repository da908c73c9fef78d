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
import { eventually, pause } from "../harness/deadline";
import { sized } from "../harness/size";

const PROGRAMS = 4;
const CLIENTS = 100;
const INCREMENTS = sized(1, 10);
const TTL_MS = 2_000;
/** Long enough for the next waiter, which may be in the same process, to get the lock. */
const STOPPED_MS = 4 * TTL_MS;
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
      const stopped = new Set<Promise<void>>();
      const server = Bun.serve({
        port: 0,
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
              const program = programs[Number(pathname.slice(1))];
              program?.kill("SIGSTOP");
              const goesOn = pause(STOPPED_MS).then(() => program?.kill("SIGCONT"));
              stopped.add(goesOn);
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
        const leader = await cluster.leader();
        await leader.kill();
        await cluster.writable();
        leader.start();
        expect(await ended).toEqual(programs.map(() => 0));
      } finally {
        for (const one of programs) one.kill("SIGKILL");
        await Promise.all(stopped);
        await server.stop(true);
      }
      expect(readFileSync(file, "utf8")).toBe(`${CLIENTS * INCREMENTS}`);
      expect(refused).toBeGreaterThan(0);
    }),
  TEST_MS_MAX,
);
