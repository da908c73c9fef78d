import type { NodeLimits } from "../../src/actors/limits";
import { type Proposal, Proposals } from "../../src/actors/writes/proposals";
import { WriteAdmission } from "../../src/actors/writes/write-admission";
import type { CommandResult } from "../../src/model/command";
import type { RequestError } from "../../src/model/errors";
import { logIndex, revision, term } from "../../src/model/types";
import { describeResult, waitingWorld } from "./waiting-world";

export const TERM = term(1);

export const resultAt = (index: number, inTerm = TERM): CommandResult => ({
  kind: "set",
  revision: revision(index),
  term: inTerm,
  index: logIndex(index),
});

/** A write queue that records what it appends or forwards, and the result of each write. */
export function writing(limits: Partial<NodeLimits> = {}) {
  const { world, parts } = waitingWorld(limits);
  const offered: number[][] = [];
  const ends: (CommandResult | string)[] = [];
  const batch = { isUnderWay: false };
  const disk = { refusal: null as RequestError | null };
  const projection = { level: 0 };
  /** What the leader checks before it appends a write. */
  const checks = { isLarge: false, isLevelReady: true, quota: "accept" };
  /** How the fake machine handles a proposed batch. */
  let decide: (count: number) => void = () => {};
  const admission = new WriteAdmission(parts, () => proposals);
  const proposals = new Proposals({
    ...parts,
    admission,
    raft: {
      get context() {
        return { commitIndex: 0, log: { lastIndex: batch.isUnderWay ? 1 : 0 } };
      },
      step: ({ commands }) => {
        offered.push(commands.map(([number = -1]) => number));
        decide(commands.length);
      },
    },
    projection,
    isLarge: () => checks.isLarge,
    levels: { prepareForWrites: () => checks.isLevelReady },
    space: {
      decode: (bytes: Uint8Array) => ({ bytes, command: { op: "set", idempotencyKey: null } }),
      beginBatch: () => () => disk.refusal ?? checks.quota,
    },
  });
  let lastNumber = 0;
  let lastIndex = 0;
  const append = (count: number) => {
    proposals.onAppended(logIndex(lastIndex + 1), TERM);
    lastIndex += count;
  };
  decide = append;
  return {
    ...{ world, admission, proposals, offered, ends, batch, checks, disk, projection },
    submit: (how: Partial<Proposal> = {}) =>
      proposals.submit({
        command: new Uint8Array([++lastNumber]),
        isRepeatable: false,
        origin: "client",
        timeoutMs: 5000,
        settle: (end) => ends.push(describeResult(end)),
        ...how,
      }),
    refuseOffers: () => {
      decide = () => proposals.onDeclined();
    },
    fail: (error: RequestError) =>
      world.response({ type: "failed", code: error.code, facts: error.facts }),
  };
}
