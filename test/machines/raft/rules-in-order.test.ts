/** The actions of one transition run in order, each bound under its own name. */
import { describe, expect, test } from "bun:test";
import { NO_UPDATE } from "../../../src/machines/raft/context";
import { raftMachine } from "../../../src/machines/raft/raft.machine";
import { action } from "../../../src/machines/raft/setup";
import { MachineDriver } from "../machine-driver";
import { snapshotAt } from "./raft-fixtures";
import { chunk } from "./snapshot-fixtures";

/** A stale snapshot, which runs three actions: follow, refuse and acknowledge. */
const stale = chunk(0, { of: snapshotAt([0, 0]), inTerm: 0, round: 5 });
const driverOf = (machine: typeof raftMachine) => new MachineDriver({ machine });
type Provided = Parameters<typeof raftMachine.provide>[0];

describe("the actions of one transition", () => {
  test("see the changes of earlier actions", () => {
    // `followLeader` notes whom `acknowledge` answers, and in which round.
    expect(driverOf(raftMachine).receive(2, stale).effects).toMatchObject([
      { type: "send", to: 2, message: { type: "AppendEntriesReply", round: 5 } },
    ]);
  });

  test("can be overridden individually", () => {
    const machine = raftMachine.provide({ actions: { acknowledge: action(() => NO_UPDATE) } });
    const node = driverOf(machine);
    expect(node.receive(2, stale).effects).toEqual([]);
    expect(node.context.leaderRound).toBe(5);
  });

  test("stay in order if one is replaced by an action of another kind", () => {
    const observed: (number | null)[] = [];
    const actions: NonNullable<Provided["actions"]> = {
      refuseSnapshot: ({ context }) => {
        observed.push(context.leaderId);
      },
    };
    const { effects } = driverOf(raftMachine.provide({ actions })).receive(2, stale);
    expect(observed).toEqual([2]);
    expect(effects).toMatchObject([{ type: "send", to: 2 }]);
  });

  test("fail the step if one throws", () => {
    const machine = raftMachine.provide({
      actions: {
        refuseSnapshot: action(() => {
          throw new Error("out of order");
        }),
      },
    });
    expect(() => driverOf(machine).receive(2, stale)).toThrow("out of order");
  });
});
