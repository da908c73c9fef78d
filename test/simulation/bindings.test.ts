/** Bindings of members to disks, over whole clusters. */
import { expect, test } from "bun:test";
import { simulate } from "../../src/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { inspect } from "../support/inspect";

/** Counts the members with a bound disk ID in the latest and the committed configuration. */
function boundIn({ running }: SimulatedNode): { readonly inLog: number; readonly forGood: number } {
  const { commitIndex, configurations } = inspect(running)?.context ?? {
    commitIndex: 0,
    configurations: [],
  };
  const count = (entry: (typeof configurations)[number] | undefined) =>
    (entry?.configuration.voters ?? []).filter(({ diskId }) => diskId !== null).length;
  return {
    inLog: count(configurations.at(-1)),
    forGood: count(configurations.findLast(({ index }) => index <= commitIndex)),
  };
}

test("a founder whose disk ID is bound just before the leader dies can vote immediately", () => {
  const sim = simulate({ seed: "late founder", nodes: 3 });
  sim.isolate(3);
  const leader = sim.leader();
  const [other] = sim.others(leader, 3);
  if (other === undefined) throw new Error("three nodes");
  sim.until(() => boundIn(other).forGood === 2);
  sim.heal();
  // The binding is on the follower's disk, but only the leader knows that it is committed.
  sim.until(() => boundIn(other).inLog === 3);
  expect(boundIn(other).forGood).toBe(2);
  sim.losePower(leader);
  expect(sim.leader().id).toBe(other.id);
  sim.set("key", "value").wait();
  expect(sim.get("key").wait()?.value).toEqual({ kind: "text", text: "value" });
});
