/** Preloaded into a node. Unlike `probe.ts`, it takes no heap snapshot, which would add memory. */
import { heapStats } from "bun:jsc";
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import "./lowered-bounds";

process.on("SIGUSR2", async () => {
  // Finalizers run between collections, and release further objects.
  for (let pass = 0; pass < 4; pass++) {
    await Bun.sleep(0);
    Bun.gc(true);
  }
  const status = readFileSync("/proc/self/status", "utf8");
  const readKiB = (field: string) => Number(status.match(`${field}:\\s+(\\d+)`)?.[1]);
  const { heapSize, objectCount } = heapStats();
  const reading = {
    residentKiB: readKiB("VmRSS"),
    anonymousKiB: readKiB("RssAnon"),
    heapKiB: Math.round(heapSize / 1024),
    objectCount,
  };
  const file = String(process.env.PROBE_FILE);
  writeFileSync(`${file}.partial`, JSON.stringify(reading));
  renameSync(`${file}.partial`, file);
});
