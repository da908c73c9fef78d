/**
 * Preloaded into a node. It lowers the bounds of the caches, plants a leak, and records the kinds
 * of request. On SIGUSR2, it writes a `Probe` to `PROBE_FILE`, and then frees what it has leaked.
 */
import { heapSize } from "bun:jsc";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { trackCollections } from "./collections";

export interface Probe {
  readonly heapBytes: number;
  readonly kinds: readonly string[];
  readonly snapshot: Bun.HeapSnapshot;
}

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

const listStrings = trackCollections();
const kinds = new Set<string>();
const plantedLeak = new Map<string, object>();
/** The leak starts after the first measurement. */
let isLeaking = false;

// A static import would load the source before the bounds are replaced.
const { Caller } = await import("../../../../src/api/service/caller");
for (const method of ["run", "execute"] as const) {
  const original = Caller.prototype[method];
  Caller.prototype[method] = function (this: unknown, ...args: [{ kind: string }]) {
    const [{ kind }] = args;
    kinds.add(kind);
    // Each round makes one such request.
    if (isLeaking && method === "run" && kind === "settings")
      plantedLeak.set(crypto.randomUUID(), {});
    return Reflect.apply(original, this, args);
  };
}

process.on("SIGUSR2", async () => {
  // Finalizers run between collections, and release further objects.
  for (let pass = 0; pass < 4; pass++) {
    await Bun.sleep(0);
    Bun.gc(true);
    // The snapshot shows this property as the holder of the strings.
    Object.assign(globalThis, { collections: listStrings() });
  }
  await Bun.sleep(0);
  // The result of `heapStats` has over a hundred objects, which the snapshot could count.
  const heapBytes = heapSize();
  const snapshot = Bun.generateHeapSnapshot();
  const probe: Probe = { heapBytes, kinds: [...kinds], snapshot };
  const file = String(process.env.PROBE_FILE);
  writeFileSync(`${file}.partial`, JSON.stringify(probe));
  renameSync(`${file}.partial`, file);
  plantedLeak.clear();
  isLeaking = true;
});
