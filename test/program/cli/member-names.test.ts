import { expect, test } from "bun:test";
import { readMember } from "../../../src/program/cli/member-names";

test("a member's name ignores case, as it does in --name and --peers", () => {
  expect(["KV-1", "kv-1", "3"].map(readMember)).toEqual(["kv-1", "kv-1", 3]);
});
