import { expect, test } from "bun:test";
import type { Transition } from "../../../src/client/index";
import {
  learnNames,
  machineTitle,
  namedReason,
  nodeName,
} from "../../../src/ui/dashboard/live/node-names";

test("calls nodes by name, and tells a replaced node from its successor", () => {
  learnNames([{ id: 71, name: "a" }, { id: 72, name: "b" }, { id: 73 }]);
  learnNames([
    { id: 71, name: "a" },
    { id: 74, name: "b" },
  ]);
  expect([71, 72, 73, 74].map(nodeName)).toEqual(["a", "b (ID 72)", "73", "b"]);
  expect(["acceptance/71", "link/72", "member/74", "raft"].map(machineTitle)).toEqual([
    "link from a",
    "link to b (ID 72)",
    "member/74",
    "raft",
  ]);
  const reasonOf = (machine: string) =>
    namedReason({ machine, reason: "votes of nodes 71 and 74" } as Transition);
  expect(reasonOf("raft")).toBe("votes of nodes a and b");
  expect(reasonOf("member/74")).toBe("votes of nodes 71 and 74");
});
