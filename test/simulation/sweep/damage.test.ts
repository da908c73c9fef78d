/** More histories with corrupt and rolled-back disks than the quick tests play. */
import { expect, test } from "bun:test";
import { playDamage } from "../../checker/damage";

const SEEDS = Array.from({ length: 20 }, (_, position) => `${position + 3}`);

test.each(SEEDS)("damaged disks heal despite random faults (seed %s)", (seed) => {
  expect(() => playDamage(seed)).not.toThrow();
});
