import { expect, test } from "bun:test";
import { MEMBERS_MAX } from "../../../src/machines/raft/change-members";
import { nodeId } from "../../../src/model/types";
import { createFounderJoinInfo } from "../../../src/program/founding/founding";

/** The first of `count` founders. */
const founderOf = (count: number, isFirstStart: boolean) => {
  const founders = Array.from({ length: count }, (_, at) => ({
    id: nodeId(at + 1),
    peerAddress: `h:${at + 1}`,
    diskId: null,
  }));
  return createFounderJoinInfo({ founders, clusterToken: "", nodeId: nodeId(1), isFirstStart });
};

test("rejects a new cluster above the member limit", () => {
  expect(founderOf(MEMBERS_MAX, true).peerAddress).toBe("h:1");
  expect(() => founderOf(MEMBERS_MAX + 1, true)).toThrow(
    "--cluster names 17 founders, but a cluster has at most 16 members",
  );
});

test("a node of an existing cluster above the member limit still starts", () => {
  expect(founderOf(MEMBERS_MAX + 1, false).peerAddress).toBe("h:1");
});
