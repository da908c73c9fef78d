/** Bugs that let the two sides of a forced recovery affect each other. */
import { assign } from "xstate";
import { Handshake } from "../../../src/actors/links/handshake";
import { enrollmentMachine } from "../../../src/machines/enrollment/enrollment.machine";
import type { Survey } from "../../../src/machines/enrollment/survey";
import { isSuccessor } from "../../../src/model/lineage";
import { HISTORIES_APART, NO_SIDE_CHOSEN } from "../check-names";
import { playRecovery } from "../recovery";
import { type Mutant, replace } from "./mutant";

const acceptsOldSide: Mutant = {
  id: "recovery-accepts-old-side",
  bug: "The two sides of a recovery take each other for the same cluster.",
  source: "docs/recovery.md",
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
  source: "docs/recovery.md",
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

export const recoveryMutants: readonly Mutant[] = [acceptsOldSide, prefersRecovered];
