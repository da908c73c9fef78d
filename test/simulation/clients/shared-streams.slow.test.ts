/** Subscriptions of shared streams survive moves, broken connections and failed nodes. */
import { expect, test } from "bun:test";
import { REOPEN_MS_MAX, STREAM_IDLE_MS_MAX } from "../../../src/client/model/limits";
import { NODE_FAILURES } from "../../checker/liveness/client-progress";
import { startWatches } from "../../checker/mutants/reopenings";
import { playScript, type Script } from "../../checker/mutants/script";
import { shareStreams } from "../../checker/workloads/shared-streams";

const WAITERS = 8;

test("the waiters of one client get the lock one at a time, in queue order", () => {
  const tokens: number[] = [];
  let holders = 0;
  let holdersMax = 0;
  const play: Script["play"] = ({ demand, kit, run }) => {
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    const leader = kit.leader();
    const program = run.programs.start("waiters", async (host) => {
      const client = shareStreams(run, host, () => run.programs.client(host, leader), 10);
      const work = async (token: number) => {
        holdersMax = Math.max(holdersMax, ++holders);
        await host.sleep(tokens.length === 0 ? 300 : 5);
        tokens.push(token);
        holders--;
      };
      for (let count = 0; count < WAITERS; count++) {
        client.lock("job", work).catch(run.programs.tolerate);
        await host.sleep(20);
      }
    });
    kit.run(250);
    const queue = run.lockClients.entriesOf("job").map(({ token }) => token);
    run.cluster.act(() => program.resetConnections());
    demand("every waiter gets the lock", () => tokens.length === WAITERS, 5_000);
    expect(tokens).toEqual(queue.sort((one, other) => one - other));
  };
  playScript({ seedsMax: 1, play }, "1", {});
  expect(holdersMax).toBe(1);
});

test.each(Object.keys(NODE_FAILURES))(
  "watches that have reopened together leave a failed node within the idle timeout: %s",
  (failure) => {
    const play: Script["play"] = (stage) => {
      const { kit, run } = stage;
      const leader = kit.leader();
      const [victim, other] = kit.others(leader);
      const { demandChange, host } = startWatches(stage, [leader, victim, other], [leader, leader]);
      run.cluster.act(() => host.resetConnections());
      demandChange(leader, 2 * REOPEN_MS_MAX);
      expect(host.peers.map(({ id }) => id)).toEqual([victim.id]);
      run.cluster.act(() => NODE_FAILURES[failure](run, victim, host));
      // This exceeds the space that a node with a full disk has set aside.
      for (let count = 0; count < 20; count++)
        kit.set("filler", `${count}`.padEnd(900, "."), { on: leader }).wait();
      demandChange(leader, STREAM_IDLE_MS_MAX + 4 * REOPEN_MS_MAX);
      expect(host.peers.map(({ id }) => id)).toEqual([other.id]);
    };
    playScript({ seedsMax: 1, play }, "1", {});
  },
);
