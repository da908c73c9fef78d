/** Bugs in the recovery from a damaged log or a lost majority. */
import { assign } from "xstate";
import { Handshake } from "../../../src/actors/links/handshake";
import { Renewals } from "../../../src/actors/writes/renewals";
import { enrollmentMachine } from "../../../src/machines/enrollment/enrollment.machine";
import type { Survey } from "../../../src/machines/enrollment/survey";
import { isSuccessor } from "../../../src/model/lineage";
import { initialSlot } from "../../../src/store/directory/hard-state-slot";
import { Survivor } from "../../../src/store/directory/survivor";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { KvState } from "../../../src/store/kv/kv-state";
import { LogReplay } from "../../../src/store/log/log-replay";
import {
  HISTORIES_APART,
  LOCKS,
  NO_SECOND_RECOVERY,
  NO_SIDE_CHOSEN,
  NO_UNEXPECTED_STOP,
  RECOVERY_KEEPS_DATA,
  REVISIONS_RISE,
} from "../check-names";
import { coveredDamage, playLostMajority } from "../log-damage";
import { playLostRelease } from "../lost-release";
import { playFailover, playRecovery } from "../recovery";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

const acceptsOldSide: Mutant = {
  id: "recovery-accepts-old-side",
  bug: "The two sides of a recovery take each other for the same cluster.",
  source: "docs/operations/recovery.md",
  caughtBy: [HISTORIES_APART],
  patches: (countCall) => [
    replace<Handshake["validateHello"]>(
      Handshake.prototype,
      "validateHello",
      (original) =>
        function (this: Handshake, hello) {
          countCall();
          return original.call(this, { ...hello, clusterId: this.hello().clusterId });
        },
    ),
  ],
  script: { seedsMax: 1, play: ({ run }) => playRecovery(run.scenario.seed, false) },
};

const prefersRecovered: Mutant = {
  id: "recovered-side-preferred",
  bug: "An empty node that sees both sides of a recovery joins the recovered one.",
  source: "docs/operations/recovery.md",
  caughtBy: [NO_SIDE_CHOSEN],
  patches: (countCall) => [
    replace(enrollmentMachine.implementations.actions, "noteSurvey", () =>
      assign(({ event }) => {
        countCall();
        const survey: Survey = event.survey;
        const ids = survey.map(({ reply }) => (reply.kind === "member" ? reply.clusterId : null));
        const isOld = (id: string | null = null) =>
          id !== null && ids.some((other) => other !== null && isSuccessor(other, id));
        return { survey: survey.filter((_, position) => !isOld(ids[position])) };
      }),
    ),
  ],
  script: { seedsMax: 1, play: ({ run }) => playRecovery(run.scenario.seed, true) },
};

const removalCountsAsLoss: Mutant = {
  id: "removal-counts-as-loss",
  bug: "Nodes that a recovery has removed look like a lost majority to the other old nodes.",
  source: "Balsa 0.6.0",
  caughtBy: [NO_SECOND_RECOVERY],
  patches: (countCall) => [
    replace(enrollmentMachine.implementations.actions, "noteRemoval", () =>
      assign(({ event }) => {
        countCall();
        return { formerCluster: event.clusterId };
      }),
    ),
  ],
  script: { seedsMax: 1, play: ({ run }) => playFailover(run.scenario.seed) },
};

const coveredDamageStops: Mutant = {
  id: "covered-damage-stops",
  bug: "A node refuses to start although its snapshot covers the damage in its log.",
  source: "Balsa 0.4.0",
  caughtBy: [NO_UNEXPECTED_STOP],
  stopsWith: "damaged at byte",
  patches: (countCall) => [
    replace<LogReplay["findResumePoint"]>(LogReplay.prototype, "findResumePoint", () => () => {
      countCall();
      return null;
    }),
  ],
  script: coveredDamage,
};

const damagedLogIgnored: Mutant = {
  id: "damaged-log-ignored",
  bug: "A recovery drops the intact entries before the damage too.",
  source: "docs/operations/recovery.md",
  caughtBy: [RECOVERY_KEEPS_DATA],
  patches: (countCall) => [
    replace<Survivor["applyLog"]>(
      Survivor.prototype,
      "applyLog",
      (original) =>
        function (this: Survivor, all, snapshot) {
          countCall();
          const { end } = new LogReplay(all, initialSlot.mark, snapshot);
          original.call(this, end?.stopReason === "eof" ? all : [], snapshot);
        },
    ),
  ],
  script: { seedsMax: 3, play: ({ run }) => playLostMajority(run.scenario.seed, true) },
};

const revisionsRepeated: Mutant = {
  id: "recovery-repeats-revisions",
  bug: "A recovered node continues from its own revision, so fencing tokens repeat.",
  source: "Balsa 0.4.0",
  caughtBy: [REVISIONS_RISE],
  patches: (countCall) => [
    replace<KvProjection["skipTo"]>(
      KvProjection.prototype,
      "skipTo",
      (original) =>
        function (this: KvProjection, at) {
          countCall();
          original.call(this, { ...at, revision: null });
        },
    ),
  ],
  script: { seedsMax: 1, play: ({ run }) => playLostMajority(run.scenario.seed, false) },
};

const lostRelease: Script = { seedsMax: 2, play: ({ run }) => playLostRelease(run.scenario.seed) };

const releasedLockReturns: Mutant = {
  id: "recovery-returns-released-lock",
  bug: "A recovery keeps the leases of locks, so renewals keep a released lock held.",
  source: "Balsa 0.13.0",
  caughtBy: [LOCKS],
  patches: (countCall) => [
    replace<KvState["setLease"]>(
      KvState.prototype,
      "setLease",
      (original) =>
        function (this: KvState, lease) {
          countCall();
          if (lease.ttlMs > 0) original.call(this, lease);
        },
    ),
  ],
  script: lostRelease,
};

const retiredLeaseProposed: Mutant = {
  id: "retired-lease-proposed",
  bug: "The renewal of a retired lease enters the log, which frees its lock before the deadline.",
  source: "ours: a rival waits until the holder has stopped",
  caughtBy: [LOCKS],
  patches: (countCall) => [
    replace(Renewals.prototype, "isRetired", () => () => {
      countCall();
      return false;
    }),
  ],
  script: lostRelease,
};

export const recoveryMutants: readonly Mutant[] = [
  acceptsOldSide,
  prefersRecovered,
  removalCountsAsLoss,
  coveredDamageStops,
  damagedLogIgnored,
  revisionsRepeated,
  releasedLockReturns,
  retiredLeaseProposed,
];
