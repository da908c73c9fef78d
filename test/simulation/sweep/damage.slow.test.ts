/** More histories with corrupt, rolled-back and late disks than the tests in `../names` play. */
import { expect, test } from "bun:test";
import { playDamage } from "../../checker/damage";
import { playLostVolumes } from "../../checker/lost-volumes";

const SEEDS = Array.from({ length: 20 }, (_, position) => `${position + 2}`);

test.each(SEEDS)("damaged disks heal despite random faults (seed %s)", (seed) => {
  expect(() => playDamage(seed)).not.toThrow();
});

test.each(SEEDS.slice(0, 8))("nodes wait for late volumes (seed %s)", (seed) => {
  expect(() => playLostVolumes(seed)).not.toThrow();
});
