/** Lock waiters on shared streams keep their order through moves and broken connections. */
import { expect, test } from "bun:test";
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
