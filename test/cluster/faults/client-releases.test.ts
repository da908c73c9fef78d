/** A random program that completes with the client of a release completes with the current one. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { startServer } from "../../../src/program/embedded";
import { completedPrograms } from "../../client/model/random-programs";
import { RELEASES } from "../../released/releases";
import { seededRandom } from "../../support/seeded-random";
import { TEST_MS_MAX } from "../../support/timeouts";
import { checkOutVersion, hasVersion } from "../harness/earlier-version";

const count = Number(process.env.PROGRAMS ?? 10);
const firstSeed = seededRandom("programs of releases").seed * 1000;

/** The releases that have `transact`. */
for (const release of RELEASES.slice(2)) {
  test.skipIf(!hasVersion(release))(
    `the programs that complete with the client of ${release} still complete`,
    async () => {
      const folder = checkOutVersion(release);
      const server = await startServer({
        data: join(folder, "data"),
        flags: ["--log-level", "error"],
      });
      try {
        const released = await import(join(folder, "src/client/index.ts"));
        // In 0.3.0, an unawaited update of a function's key makes it conflict until it times out.
        const run = (create) =>
          completedPrograms(create, server.url, firstSeed, count, release !== "1af1e7d");
        const before = await run(released.createClient);
        const now = await run(createClient);
        expect(before.length).toBeGreaterThan(count);
        expect(before.filter((program) => !now.includes(program))).toEqual([]);
      } finally {
        await server.close();
        rmSync(folder, { recursive: true });
      }
    },
    TEST_MS_MAX,
  );
}
