import { expect, test } from "bun:test";
import {
  describeReturningAccounts,
  NAMED_ACCOUNTS_MAX,
} from "../../../src/program/recovery/returning-accounts";

const describe = (...kinds: string[]) =>
  describeReturningAccounts({
    accounts: kinds.map((kind, at) => ({ name: `a${at}`, authMethod: { kind, hash: "secret" } })),
  });

test("names each account with what to rotate, up to a limit", () => {
  expect(describe()).toBeNull();
  expect(describe("password", "token")).toContain('"a0" (password) and "a1" (token);');
  expect(describe(...Array(NAMED_ACCOUNTS_MAX + 2).fill("token"))).toContain("(token) and 2 more;");
});
