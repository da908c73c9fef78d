import { expect, test } from "bun:test";
import {
  ALL_RIGHTS,
  accessToRights,
  mayChange,
  readablePrefixes,
} from "../../../../src/client/admin/own-rights";
import { describeReadLimit } from "../../../../src/ui/dashboard/view/rights";

const rights = (read: string[], write: string[] = []) => ({
  cluster: "none" as const,
  read,
  write,
});

test("readable prefixes are disjoint, and lie within both the rights and the wanted prefix", () => {
  const account = rights(["jobs/", "app/a/", "app/", "jobs/"]);
  expect(readablePrefixes(account, "")).toEqual(["app/", "jobs/"]);
  expect(readablePrefixes(account, "j")).toEqual(["jobs/"]);
  expect(readablePrefixes(account, "app/b")).toEqual(["app/b"]);
  expect(readablePrefixes(account, "other")).toEqual([]);
});

test("changing a key needs both rights", () => {
  const account = rights(["a/", "b/"], ["b/", "c/"]);
  expect(["a/1", "b/1", "c/1"].filter((key) => mayChange(account, key))).toEqual(["b/1"]);
});

test("an account has no limits while authentication is off", () => {
  const account = { name: "dev", proof: "token" as const, expires_at: null, ...rights(["a/"]) };
  expect(accessToRights({ enabled: false, account })).toEqual(ALL_RIGHTS);
  expect(describeReadLimit(ALL_RIGHTS)).toBeNull();
  expect(describeReadLimit(accessToRights({ enabled: true, account }))).toEndWith("outside a/");
  expect(describeReadLimit(rights([]))).toContain("any keys");
});

test("adds the prefixes and the cluster right of the account's roles", () => {
  const account = { cluster: "none", read: ["own/"], write: [], roles: ["r"] };
  const permissions = [
    { access: "readwrite", prefix: "a/" },
    { access: "read", key: "single" },
  ];
  const roles = [{ name: "r", cluster: "operate", permissions }];
  expect(accessToRights({ enabled: true, account, roles } as never)).toEqual({
    cluster: "operate",
    read: ["own/", "a/"],
    write: ["a/"],
  });
});
