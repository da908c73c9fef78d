/** Bugs in the detection of a forked history. */
import { ForkCheck } from "../../../src/actors/raft/fork-check";
import { Markers } from "../../../src/store/directory/markers";
import { FORK_SPARES_MAJORITY, FORKED_NODE_STOPS, NO_CONTRADICTION } from "../check-names";
import { OUTRUN, playLateCopy } from "../last-copies";
import { REVERTS, type Step } from "../reverts";
import { addressMutants } from "./addresses";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

/** Makes a method return `result`. */
const returning =
  (method: string, result: unknown, owner: object = ForkCheck.prototype) =>
  (countCall: () => void) => [
    replace(owner, method, () => () => {
      countCall();
      return result;
    }),
  ];

/** The IDs of terms would mask the bug. It still matters below their level. */
export const withoutTermIds =
  (patches: (countCall: () => void) => readonly (() => void)[]) => (countCall: () => void) => [
    ...returning("reusesTerm", false)(() => {}),
    ...returning("admitsSnapshot", true)(() => {}),
    ...patches(countCall),
  ];

const lateCopy = (ahead: readonly Step[], later: readonly Step[]): Script => ({
  seedsMax: 1,
  play: ({ run }) => playLateCopy(run.scenario.seed, ahead, later).checkNewestHasStopped(),
});

const scriptOf = (story: keyof typeof REVERTS, seedsMax = 1): Script => ({
  seedsMax,
  play: ({ run }) => REVERTS[story](run.scenario.seed),
});

const missed = { source: "Balsa 0.10.0", caughtBy: [FORKED_NODE_STOPS] } as const;

export const forkMutants: readonly Mutant[] = [
  ...addressMutants,
  {
    ...missed,
    id: "fork-in-committed-entries",
    bug: "A committed entry is assumed to match the leader's.",
    patches: withoutTermIds(returning("contradictsCommitted", false)),
    script: scriptOf("committedEntry"),
  },
  {
    ...missed,
    id: "fork-in-compacted-entries",
    bug: "A compacted entry is assumed to match the leader's.",
    patches: withoutTermIds(returning("contradictsCompacted", false)),
    script: scriptOf("compactedEntry"),
  },
  {
    ...missed,
    id: "fork-before-snapshot",
    bug: "A snapshot of an earlier term replaces committed entries.",
    patches: withoutTermIds(returning("cannotFollowCommitted", false)),
    script: scriptOf("olderSnapshot"),
  },
  {
    ...missed,
    id: "fork-in-reused-term",
    bug: "Entries with the same index and term are assumed to be equal.",
    patches: withoutTermIds(returning("findDifferingEntry", undefined)),
    script: scriptOf("reusedTerm"),
  },
  {
    ...missed,
    id: "fork-serves-reads",
    bug: "A node serves a read from entries that the leader has not committed.",
    patches: withoutTermIds(returning("screenReadIndex", "admitted")),
    script: scriptOf("lowReadIndex"),
  },
  {
    ...missed,
    id: "fork-not-marked",
    bug: "A forked node starts again, and is overwritten.",
    patches: withoutTermIds(returning("markForked", undefined, Markers.prototype)),
    script: scriptOf("restart"),
  },
  {
    ...missed,
    id: "term-id-not-compared",
    source: "Balsa 0.14.0",
    bug: "Two leaders of one term are taken for the same.",
    patches: returning("reusesTerm", false),
    script: lateCopy(["elect", "write"], ["write", "write", "elect"]),
  },
  {
    ...missed,
    id: "probe-without-term-id",
    source: "Balsa 0.14.0",
    bug: "A probe matches by its index and term alone.",
    patches: (countCall) => [
      replace<ForkCheck["screenMessage"]>(
        ForkCheck.prototype,
        "screenMessage",
        (screen) =>
          function (this: ForkCheck, sender, message) {
            if (message.type !== "AppendEntries") return screen.call(this, sender, message);
            countCall();
            const { prevLogTermId: _, ...withoutId } = message;
            return screen.call(this, sender, withoutId);
          },
      ),
    ],
    script: lateCopy(["elect", "write"], ["write", "write", "elect"]),
  },
  {
    ...missed,
    id: "snapshot-terms-not-compared",
    source: "Balsa 0.14.0",
    bug: "A snapshot replaces committed entries of a term that it does not list.",
    patches: returning("admitsSnapshot", true),
    script: lateCopy(["write"], [...OUTRUN, "restart"]),
  },
  {
    id: "fork-stops-majority",
    bug: "A node stops at the first contradiction.",
    source: "src/actors/raft/fork-check.ts",
    caughtBy: [FORK_SPARES_MAJORITY],
    patches: returning("hasMovedOn", true),
    script: scriptOf("higherTerm", 10),
  },
  {
    id: "fork-false-alarm",
    bug: "A node ignores its leader because of an uncommitted entry, and keeps running.",
    source: "src/actors/raft/fork-check.ts",
    caughtBy: [NO_CONTRADICTION],
    patches: (countCall) => [
      ...returning("cannotFollowCommitted", true)(countCall),
      ...returning("hasMovedOn", false)(countCall),
    ],
    script: {
      seedsMax: 1,
      play({ kit }) {
        const [follower = 1] = kit.others(kit.leader());
        kit.run(500);
        kit.kill(follower);
        kit.set("key", "missed").wait();
        kit.boot(follower);
        kit.run(2000);
      },
    },
  },
];
