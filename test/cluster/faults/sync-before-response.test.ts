/** Uses strace to verify that a response is sent only after a quorum has synced (guarantee 1). */
import { expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { lead } from "../harness/members";
import type { NodeProcess } from "../harness/node-process";
import { durableAt, readTrace, respondedAt, traced } from "../harness/syscall-trace";

const WRITES_PER_PHASE = 10;
const QUORUM = 2;
/** A response that does not wait for this node's syncs overtakes them on any machine. */
const SLOW_NODE = 1;
const SYNC_DELAY_MS = 100;

const tracePath = (folder: string, id: number) => `${folder}/${id}.strace`;
const wrapper = (id: number, folder: string) =>
  traced(tracePath(folder, id), id === SLOW_NODE ? SYNC_DELAY_MS : 0);

test.skipIf(!hasPrograms({ strace: "strace" }))(
  "each acknowledgement follows an fdatasync of its entry on a quorum",
  () =>
    withCluster({ wrapper }, async (cluster) => {
      const needles: string[] = [];
      const writeOn = async (leader: NodeProcess, phase: string) => {
        await lead(cluster, leader);
        for (let at = 0; at < WRITES_PER_PHASE; at++) {
          // The text is the key and the value, so that it appears in the response and in the log.
          const needle = `${phase}-${at}-`;
          await cluster.write(leader, needle, needle);
          needles.push(needle);
        }
      };
      await writeOn(cluster.node(2), "three-nodes");
      // The quorum now needs the sync of the leader and that of the follower.
      await cluster.node(3).kill();
      await writeOn(cluster.node(2), "slow-follower");
      await writeOn(cluster.node(SLOW_NODE), "slow-leader");
      // A kill can precede the return of the last response's system call, which is then not traced.
      await cluster.write(cluster.node(SLOW_NODE), "last", "");

      await Promise.all(cluster.nodes.map((node) => node.kill()));
      const traces = await Promise.all(
        cluster.nodes.map(({ id, pid }) =>
          eventually(`the trace of node ${id}`, EVENT_MS_MAX, () =>
            readTrace(tracePath(cluster.folder, id), pid),
          ),
        ),
      );
      const isAnsweredEarly = (needle: string) => {
        const answered = respondedAt(traces.flat(), needle);
        if (answered === null) throw new Error(`no response for ${needle} in the traces`);
        const durable = traces.flatMap((calls) => durableAt(calls, needle) ?? []);
        return durable.filter((time) => time <= answered).length < QUORUM;
      };
      expect(needles.filter(isAnsweredEarly)).toEqual([]);
    }),
);
