import { expect, test } from "bun:test";
import {
  collectLeasedKeys,
  describeRevocation,
  findLocks,
  groupLeases,
  isSameRevocation,
  locksAmong,
} from "../../../../src/ui/dashboard/view/leases";

const lease = (id: string, ...keys: readonly { key: string; key_encoding?: "base64" }[]) => ({
  ...{ lease: id, ttl_ms: 5_000, expires_in_ms: 4_000, key_count: keys.length },
  keys: [...keys],
});

test("finds each lock once among the keys of leases, and ignores other keys", () => {
  const found = collectLeasedKeys(
    [
      lease("1206", { key: "job/4b6" }, { key: "services/a" }, { key: "a/b/4b6" }),
      lease(
        "1207",
        { key: "job/4b7" },
        { key: "job/4b6x" },
        { key: "YQ==/4b7", key_encoding: "base64" },
      ),
    ],
    [],
  );
  expect(locksAmong(found)).toEqual(["a/b", "job"]);
});

test("a listed key is a lock only if its name ends with its own lease", () => {
  const keys = [{ key: "job/4b6", lease: "1206" }, { key: "data/4b6" }, { key: "a/1", lease: "2" }];
  expect(locksAmong(keys)).toEqual(["job"]);
});

test("groups keys by folder without locks, and keeps every lease visible", () => {
  const leases = [
    lease("1", { key: "web/b" }, { key: "job/1" }),
    lease("2", { key: "web/a" }, { key: "owner" }),
    lease("3", { key: "job/3" }),
    lease("4"),
    lease("5", { key: "/w==", key_encoding: "base64" }),
  ];
  const search = (text: string) => {
    const { folders, others } = groupLeases(collectLeasedKeys(leases, []), leases, text, true);
    return [...folders, ...others].map(
      ({ rows, title }) => `${title} ${rows.map((row) => row.name?.title ?? row.lease)}`,
    );
  };
  expect(search("")).toEqual([
    "(no folder) owner",
    "web/ a,b",
    "(no keys) 4",
    "(other leases) 3,5",
  ]);
  expect(search("WEB/a")).toEqual(["web/ a"]);
  expect(search("job")).toEqual(["(other leases) 1,3"]);
  expect(search("1")).toEqual(["web/ b"]);
  expect(search("4")).toEqual(["(no keys) 4"]);
});

test("a scan adds only the keys that the leases cannot list", () => {
  const scanned = [
    { key: "a", lease: "1" },
    { key: "b", lease: "1" },
    { key: "expired", lease: "2" },
    { key: "plain" },
  ];
  const leases = [{ ...lease("1", { key: "a" }), key_count: 2 }];
  expect(collectLeasedKeys(leases, scanned)).toEqual(scanned.slice(0, 2));
  expect(collectLeasedKeys(undefined, scanned)).toEqual(scanned.slice(0, 3));
});

test("does not call a lease empty if the account may not read all keys", () => {
  const status = lease("4");
  expect(groupLeases([], [status], "", false).others[0].title).toBe("(no readable keys)");
  expect(describeRevocation({ status, lock: null }, true)).toStartWith("The lease has no keys.");
  expect(describeRevocation({ status, lock: null }, false)).toContain("no keys that you may read");
});

const holder = { key: "job/1", token: 7, lease: "1", value: "worker-1" };
const held = {
  status: { ...lease("1", { key: "job/1" }), owner: "ann" },
  lock: { name: "job", holder, waiting: [] },
};
const released = { ...held, lock: { ...held.lock, holder: { ...holder, lease: "2" } } };

test("says whose lease is revoked", () => {
  expect(describeRevocation(held, true)).toMatch(
    /account ann\. It holds the lock job as "?worker-1/,
  );
  expect(describeRevocation(released, true)).toContain("It no longer holds the lock job.");
});

test("a revocation is outdated by other keys or another holder, but not by a renewal", () => {
  const isSameWith = (fields: object) =>
    isSameRevocation(held, { ...held, status: { ...held.status, ...fields } });
  expect(isSameWith({ expires_in_ms: 5_000 })).toBe(true);
  expect(isSameWith({ keys: [{ key: "other" }] })).toBe(false);
  expect(isSameWith({ key_count: 2 })).toBe(false);
  expect(isSameRevocation(held, released)).toBe(false);
});

test("pages through the locks that match, and tries an exact name beyond a truncated list", () => {
  const names = [...Array.from({ length: 30 }, (_, at) => `Batch/${10 + at}`), "Deploy/Prod"];
  const find = (text, more = {}) => findLocks(names, { text, isTruncated: false, ...more });
  expect(find("deploy/prod ")).toEqual({ page: ["Deploy/Prod"], next: null, count: 1 });
  const { next, page } = find("");
  expect([...page, ...find("", { after: next }).page]).toEqual(names);
  expect(find("Deploy ", { isTruncated: true }).page).toEqual(["Deploy", "Deploy ", "Deploy/Prod"]);
});

test("finds a lease by an ID with padding", () => {
  const { others } = groupLeases([], [lease("1206"), lease("7")], " 1206 ", true);
  expect(others).toMatchObject([{ rows: [{ lease: "1206" }] }]);
});
