import { receiveReply } from "../../../src/machines/raft/leader";
import type { RaftEffect } from "../../../src/machines/raft/types";
import { PROGRESS } from "../check-names";
import { checkLiveness } from "../liveness/liveness";
import { leaveBehind } from "./lagging";
import { type Mutant, ruleOn } from "./mutant";

export const snapshotNeverSent: Mutant = {
  id: "snapshot-never-sent",
  bug: "A leader whose log is compacted never sends the snapshot that stands for it.",
  source: "openraft@afd6508b",
  caughtBy: [PROGRESS],
  actions: {
    receiveReply: ruleOn(["AppendEntriesReply"], (context, event) => {
      const { effects = [], ...update } = receiveReply(context, event);
      const isChunk = (effect: RaftEffect) =>
        effect.type === "send" && effect.message.type === "InstallSnapshot";
      return { ...update, effects: effects.filter((effect) => !isChunk(effect)) };
    }),
  },
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      leaveBehind(kit);
      checkLiveness(run);
    },
  },
};
