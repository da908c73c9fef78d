/**
 * Preloaded into a node. It lowers the bounds of the caches, plants a leak, and records the kinds
 * of request. On SIGUSR2, it writes a `Probe` to `PROBE_FILE`, and then frees what it has leaked.
 */
import { heapSize } from "bun:jsc";
import { renameSync, writeFileSync } from "node:fs";
import "./lowered-bounds";
import { trackCollections } from "./collections";

export interface Probe {
  readonly heapBytes: number;
  readonly kinds: readonly string[];
  readonly snapshot: Bun.HeapSnapshot;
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
