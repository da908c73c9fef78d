/** Enables the mutants in `BALSA_MUTANTS`, and prints those that take effect in each test. */
import { beforeEach } from "bun:test";
import { writeSync } from "node:fs";
import { EFFECT_MARK, enable } from "./switch";

const reported = new Set<string>();

// Without a pending timer, Bun keeps a core busy while a test waits for a lost promise.
setInterval(() => {}, 1000);
beforeEach(() => reported.clear());
enable(process.env.BALSA_MUTANTS?.split(",") ?? [], (id) => {
  if (reported.has(id)) return;
  reported.add(id);
  writeSync(2, `${EFFECT_MARK}${id}\n`);
});
