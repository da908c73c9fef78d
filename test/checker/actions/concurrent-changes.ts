import type { ActionKind } from "../scenario";
import { addMember } from "./add-member";
import { handOver } from "./hand-over";
import { promoteMember } from "./promote-member";
import { removeMember } from "./remove-member";

/** Maximum number of concurrent operators. */
const OPERATORS_MAX = 4;

const changeKinds: readonly ActionKind[] = [addMember, removeMember, promoteMember, handOver];

interface Params {
  readonly changes: readonly { readonly kind: string; readonly params: object }[];
}

/** Several operators send conflicting requests to different nodes at once. */
export const concurrentChanges: ActionKind<Params> = {
  name: "concurrentChanges",
  group: "churn",
  draw: (random, plan) => ({
    changes: Array.from({ length: random.whole(2, OPERATORS_MAX) }, () => {
      const kind = random.pick(changeKinds);
      return { kind: kind.name, params: kind.draw(random, plan) };
    }),
  }),
  perform(run, params, id) {
    for (const change of params.changes) {
      changeKinds.find(({ name }) => name === change.kind)?.perform(run, change.params, id);
    }
  },
};
