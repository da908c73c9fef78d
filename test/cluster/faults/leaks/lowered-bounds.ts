/** Lowers the bounds in the source of a node. It must be loaded before that source. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The bounds of caches and histories, by file. The first rounds reach these lower bounds. */
const BOUNDS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "store/kv/idempotency.ts": { ageMsMin: 0, newerKeysMin: 16 },
  "store/kv/sessions.ts": { idleMsMin: 0, newerUsesMin: 4 },
  "store/kv/leases.ts": { STALE_CHECKS_MIN: 2 },
  "store/limits.ts": { recentBytesMax: 256 },
  "actors/state/entry-outcomes.ts": { OUTCOME_CHUNK_ENTRIES: 16 },
  "actors/health/state-comparison.ts": { MARKS_KEPT: 4 },
  "actors/state/revision-times.ts": { REVISION_SPANS_MAX: 8, OFFSETS_MAX: 4 },
  "api/service/auth/authenticator.ts": { VERIFIED_MAX: 2 },
  "api/service/auth/password-checker.ts": { CACHED_MAX: 2 },
  "api/service/auth/session-tokens.ts": { SESSIONS_MAX: 2 },
  "api/service/auth/sign-in-log.ts": { SUMMARY_MS: 100 },
  "observe/flap-damper.ts": { FLAP_REFILL_MS: 10 },
  "observe/load-history.ts": { LOAD_KEPT_MS: 10_000, SLOW_REQUESTS_MAX: 2 },
  "observe/transitions.ts": { TRANSITIONS_MAX: 16 },
};

for (const [file, bounds] of Object.entries(BOUNDS)) {
  let contents = readFileSync(join(import.meta.dir, "../../../../src", file), "utf8");
  for (const [name, value] of Object.entries(bounds)) {
    const definition = new RegExp(`(?<=const ${name} = |^  ${name}: )[^,;]+`, "m");
    if (!definition.test(contents)) throw new Error(`${file} does not define ${name}`);
    contents = contents.replace(definition, String(value));
  }
  const filter = new RegExp(`/src/${file}$`);
  Bun.plugin({
    name: file,
    setup: (build) => void build.onLoad({ filter }, () => ({ contents, loader: "ts" })),
  });
}
