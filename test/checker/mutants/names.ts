/** One bug for each rule of a node with an empty disk: found, join and replace. */
import { assign } from "xstate";
import { enrollmentMachine } from "../../../src/machines/enrollment/enrollment.machine";
import { findFormerSelf, findSponsor, type Survey } from "../../../src/machines/enrollment/survey";
import { changeMembers } from "../../../src/machines/raft/change-members";
import { configurationOf, inOrder, NO_UPDATE } from "../../../src/machines/raft/context";
import { appendConfiguration, withVoter } from "../../../src/machines/raft/membership";
import { raftMachine } from "../../../src/machines/raft/raft.machine";
import { actionOn } from "../../../src/machines/raft/setup";
import { founded, unfounded } from "../../simulation/names/named-cluster";
import { type Mutant, replace } from "./mutant";

type Context = Parameters<typeof findSponsor>[1] & { readonly survey: Survey };
const { actions, guards } = enrollmentMachine.implementations;

const silenceFounds: Mutant = {
  id: "N1",
  bug: "An empty node founds a cluster with the peers that answer, and ignores the silent ones.",
  source: "bitnami/charts#31161",
  caughtBy: ["one cluster"],
  patches: (countCall) => [
    replace(actions, "noteSurvey", () =>
      assign(({ event }) => {
        countCall();
        const survey: Survey = event.survey;
        return { survey: survey.filter(({ reply }) => reply.kind !== "failed") };
      }),
    ),
  ],
  script: {
    seedsMax: 1,
    play() {
      const { a, b, c, cluster, three } = unfounded("N1");
      cluster.network.partition([[a.host], [b.host, c.host]]);
      for (const node of three) node.start(three);
      cluster.run(10_000);
      cluster.network.heal();
      cluster.settle(three);
    },
  },
};

const joinsAsVoter: Mutant = {
  id: "N2",
  bug: "A node with a new name joins as a voter, although it has no data and may never start.",
  source: "Thesis §4.2.1",
  caughtBy: ["a new member is a learner first"],
  patches: (countCall) => [
    replace(raftMachine.implementations.actions, "changeMembers", () =>
      actionOn(["member.changeRequested"], (context, event) => {
        countCall();
        const correct = inOrder(context, event, changeMembers);
        const added = configurationOf(correct.context);
        const learner = event.change.kind === "enroll" ? added.learners.at(-1) : undefined;
        if (learner === undefined) return NO_UPDATE;
        return appendConfiguration(context, withVoter(added, learner));
      }),
    ),
  ],
  script: {
    seedsMax: 1,
    play() {
      const { a, b, cluster } = founded("N2", 1);
      b.start([a, b]);
      cluster.settle([a, b]);
    },
  },
};

const keepsIdentity: Mutant = {
  id: "N3",
  bug: "A node with an empty disk resumes the identity of the member that has its name.",
  source: "tigerbeetle/tigerbeetle#2767",
  caughtBy: ["an ID has one disk"],
  patches: (countCall) => {
    const formerSelf = (context: Context) => findFormerSelf(context.survey, context);
    return [
      replace(
        guards,
        "isAdmitted",
        () =>
          ({ context }: { context: Context }) =>
            formerSelf(context),
      ),
      replace(actions, "accept", () =>
        assign(({ context }) => {
          countCall();
          const known = context as Context;
          const { clusterId, founders } = findSponsor(known.survey, known)?.reply ?? {};
          const { diskId, id: nodeId } = formerSelf(known) ?? {};
          return { admission: { nodeId, diskId, clusterId, founders } };
        }),
      ),
    ];
  },
  script: {
    seedsMax: 1,
    play() {
      const { c, cluster, three } = founded("N3");
      c.wipe();
      c.start(three);
      cluster.settle(three);
    },
  },
};

export const nameMutants: readonly Mutant[] = [silenceFounds, joinsAsVoter, keepsIdentity];
