/** Effective rights, compared with a check of every key in a small key space. */
import { expect, test } from "bun:test";
import { decodeAccess, encodeAccess } from "../../../src/codec/access";
import {
  type Access,
  type Account,
  KEY_ACCESSES,
  type Permission,
  type Role,
} from "../../../src/model/account";
import { ALL_KEYS, combineRights, covers, sharesKeys } from "../../../src/model/rights";
import { isWithin, type KeySpan } from "../../../src/model/txn";
import { accountId, type Key } from "../../../src/model/types";

const NO_RIGHTS = { read: [], write: [], cluster: "none" } as const;
const BOUNDS = ["a", "a\0", "ab", "b", "c", "d"] as Key[];
/** Has a key at and right after every bound, so it shows every gap. */
const KEYS = BOUNDS.flatMap((key) => [key, `${key}\0`]) as Key[];
const SPANS: KeySpan[] = BOUNDS.flatMap((key) =>
  [null, "" as Key, ...BOUNDS.filter((end) => end > key)].map((end) => ({ key, end })),
);

const roleOf = (...permissions: Permission[]): Role => ({
  name: "r",
  permissions,
  cluster: "none",
});
const span = (key: string, end: string | null) => ({ key, end }) as KeySpan;

test("allows a span exactly if the roles together allow each of its keys", () => {
  const wrong: unknown[] = [];
  for (const [one, other] of SPANS.flatMap((a) => SPANS.map((b) => [a, b] as const))) {
    const roles = [roleOf({ ...one, access: "read" }), roleOf({ ...other, access: "readwrite" })];
    const { readable, writable } = combineRights(NO_RIGHTS, roles);
    for (const wanted of SPANS) {
      const keys = KEYS.filter((key) => isWithin(key, wanted));
      const mayRead = keys.every((key) => isWithin(key, one) || isWithin(key, other));
      const mayWrite = keys.every((key) => isWithin(key, other));
      const isRight = covers(readable, wanted) === mayRead && covers(writable, wanted) === mayWrite;
      if (!isRight) wrong.push({ one, other, wanted });
    }
    const isShared = KEYS.some((key) => isWithin(key, one) && isWithin(key, other));
    const first = combineRights(NO_RIGHTS, roles.slice(0, 1)).readable;
    if (sharesKeys(first, writable) !== isShared) wrong.push({ one, other });
  }
  expect(wrong).toEqual([]);
});

test("joins adjacent prefixes only for an account with a role", () => {
  const own = { ...NO_RIGHTS, read: ["a", "b"] as Key[] };
  expect(covers(combineRights(own, []).readable, span("a", "c"))).toBeFalse();
  expect(covers(combineRights(own, [roleOf()]).readable, span("a", "c"))).toBeTrue();
});

test("treats etcd's range of all keys as the empty prefix, and root as all rights", () => {
  const all = roleOf({ ...span("\0", ""), access: "read" });
  expect(combineRights(NO_RIGHTS, [all])).toEqual({
    readable: [ALL_KEYS],
    writable: [],
    cluster: "none",
  });
  expect(combineRights(NO_RIGHTS, [{ ...roleOf(), name: "root" }])).toEqual({
    readable: [ALL_KEYS],
    writable: [ALL_KEYS],
    cluster: "administer",
  });
});

const ann: Account = {
  ...NO_RIGHTS,
  id: accountId(1),
  name: "a",
  authMethod: { kind: "certificate" },
};
const plain: Access = { isEnabled: true, lastId: ann.id, accounts: [ann] };

test("encodes accounts without roles as level 4 did", () => {
  const emptied = {
    ...plain,
    roles: [],
    accounts: [{ ...ann, roles: [], acceptsCertificate: false }],
  };
  const released = "\x9a\x01\xc3\x01\x01\x01\xa1a\0\0\xa4none\xabcertificate";
  expect(Buffer.from(encodeAccess(emptied)).toString("latin1")).toBe(released);
});

test("decodes the roles that it encodes", () => {
  const ends = [null, "", "\xff\xfe"];
  const permissions = KEY_ACCESSES.map((access, at) => ({
    ...span("\xff", ends[at] ?? null),
    access,
  }));
  const accounts = [{ ...ann, roles: ["r", "root"], acceptsCertificate: true }];
  const access = { ...plain, accounts, roles: [roleOf(...permissions)] };
  expect(decodeAccess(encodeAccess(access))).toEqual(access);
});
