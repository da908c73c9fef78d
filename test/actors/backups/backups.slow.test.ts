/** The slow cases of `backups.test.ts`. */

import { describe, expect, test } from "bun:test";
import { findBackups } from "../../../src/actors/backups/backup-names";
import { INTERVAL_MS, scheduled } from "./backups-setup";

describe("missing backups", () => {
  test("retention continues if listings lag by several intervals", () => {
    const { change, store } = scheduled();
    store.listingLagMs = () => 2.5 * INTERVAL_MS;
    for (const text of "abcdefghij") change(text);
    expect(store.uploads.length).toBeGreaterThan(9);
    expect(store.backups.length).toBeLessThanOrEqual(5);
  });

  test("followers store none while the leader's backups arrive", () => {
    const { change, kit, store } = scheduled(3);
    for (const text of "abcdefgh") change(text);
    const writers = findBackups(store.uploads.slice(1)).map(({ writer }) => writer);
    expect(writers).toEqual(Array(8).fill(`home${kit.leader().id}`));
  });
});
