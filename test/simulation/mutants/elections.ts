/** Bugs of elections: a leader loses its position in the queue when it proclaims a value. */
import { keyOfText } from "../../../src/model/key";
import type { Operation } from "../../../src/model/txn";
import { logIndex, NO_LEASE } from "../../../src/model/types";
import { HISTORY_LEVEL } from "../../../src/store/kv/kv-state";
import { LOCKS } from "../lock-clients";
import type { Mutant } from "./mutant";
import type { Script } from "./script";

/** Two candidates campaign. Each proclaims a value once it leads, and then resigns. */
const proclaiming: Script = {
  seedsMax: 1,
  play({ demand, kit, run }) {
    kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
    const wish = { name: "job", ttlMs: 4000, waitMs: 3000, holdMs: 500, isGivenBack: true };
    const names = ["first", "second"];
    for (const proclaims of names) {
      run.cluster.act(() => run.lockClients.add(kit.leader(), { ...wish, proclaims }));
      kit.run(100);
    }
    const { model } = run.order;
    const range = { prefix: keyOfText("job/"), after: null, limit: 1, bytesMax: 1e9 };
    const firstEntry = () => model.list(range, logIndex(model.lastIndex)).items[0] ?? "";
    for (const name of names) demand(LOCKS, () => firstEntry().includes(name), 1000);
    demand(LOCKS, () => firstEntry() === "", 1000);
  },
};

export const electionMutants: readonly Mutant[] = [
  {
    id: "E1",
    bug: "A proclamation detaches the leader's key from its lease, so the key leaves the queue.",
    source: "ours: a put that names no lease removes the present one",
    caughtBy: [LOCKS],
    ports: (ran) => ({
      changeActor({ handle }) {
        const submit = handle.submit.bind(handle);
        const detach = (operation: Operation): Operation => {
          if (operation.op !== "put" || operation.lease !== null) return operation;
          ran();
          return { ...operation, lease: NO_LEASE };
        };
        handle.submit = (command, ...rest) => {
          if (command.op !== "txn") submit(command, ...rest);
          else submit({ ...command, success: command.success.map(detach) }, ...rest);
        };
      },
    }),
    script: proclaiming,
  },
];
