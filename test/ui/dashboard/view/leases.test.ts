import { expect, test } from "bun:test";
import { listLockNames, locksAmong } from "../../../../src/ui/dashboard/view/leases";

test("finds each lock once among the keys of leases, and ignores other keys", () => {
  const lease = (id: string, ...keys: readonly { key: string; key_encoding?: "base64" }[]) => ({
    ...{ lease: id, ttl_ms: 5_000, expires_in_ms: 4_000, key_count: keys.length },
    keys: [...keys],
  });
  const found = listLockNames([
    lease("1206", { key: "job/4b6" }, { key: "services/a" }, { key: "a/b/4b6" }),
    lease(
      "1207",
      { key: "job/4b7" },
      { key: "job/4b6x" },
      { key: "YQ==/4b7", key_encoding: "base64" },
    ),
  ]);
  expect(found).toEqual(["a/b", "job"]);
});

test("a listed key is a lock only if its name ends with its own lease", () => {
  const keys = [{ key: "job/4b6", lease: "1206" }, { key: "data/4b6" }, { key: "a/1", lease: "2" }];
  expect(locksAmong(keys)).toEqual(["job"]);
});
