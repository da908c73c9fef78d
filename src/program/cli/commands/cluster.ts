/** The `transfer`, `snapshot` and `upgrade` commands. */

import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import { formatBytes } from "../../../base/wording";
import { isClientError } from "../../../client/index";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { findMemberId, nodeLabel, readMember } from "../member-names";

export function addClusterCommands(program: CommandUnknownOpts, run: Run): void {
  const transfer = program
    .command("transfer")
    .description("transfer leadership to another voter")
    .argument("[node]", "id or name of the new leader (default: the best voter)", readMember)
    .action((member) =>
      run(async (context) => {
        const node = member === undefined ? null : await findMemberId(context, member);
        const { client, signal } = context;
        const result = await client.transferLeadership(node, { signal });
        const text = context.isJson ? "" : await describeLeader(context, result.leader_id);
        return printResult(context, result, () => text);
      }),
    );
  withExamples(transfer, ["balsa transfer", "balsa transfer 3"]);

  const snapshot = program
    .command("snapshot")
    .description("take a snapshot on the first node that responds")
    .action(() =>
      run(async (context) => {
        const { client, signal } = context;
        const result = await client.snapshot({ signal });
        const { bytes, index, node, term } = result;
        return printResult(
          context,
          result,
          () =>
            `node ${node} has a snapshot of ${formatBytes(bytes)} ` +
            `at entry ${index} of term ${term}\n`,
        );
      }),
    );
  withExamples(snapshot, ["balsa snapshot", "balsa snapshot --endpoints 127.0.0.1:8082"]);
  addUpgrade(program, run);
}

/** Names the new leader, and adds a note if it may not stay the leader. */
async function describeLeader({ client, signal }: Context, leaderId: number): Promise<string> {
  const { nodes } = await client.status({ signal }).catch((error: unknown) => {
    if (!isClientError(error)) throw error;
    // The transfer has succeeded, so the command must not fail.
    return { nodes: [] };
  });
  const leader = nodes.find(({ id }) => id === leaderId);
  const priority = leader?.leader_priority ?? Infinity;
  const [best] = nodes
    .filter(({ leader_priority = 0, voter }) => voter && leader_priority > priority)
    .sort((a, b) => (b.leader_priority ?? 0) - (a.leader_priority ?? 0));
  const leads = `node ${nodeLabel(nodes, leaderId)} leads\n`;
  if (leader?.replaying)
    return `${leads}It is still replaying its log, so leadership moves on to a ready voter.\n`;
  if (best === undefined) return leads;
  const node = nodeLabel(nodes, best.id);
  return `${leads}Leadership may return to node ${node}, which has a higher priority.\n`;
}

function addUpgrade(program: CommandUnknownOpts, run: Run): void {
  const finish = program
    .command("upgrade")
    .description("control an upgrade of nodes that run with --upgrade manual")
    .command("finish")
    .description("enable the features of the new version; there is no way back afterwards")
    .action(() =>
      run(async (context) => {
        const result = await context.client.finishUpgrade({ signal: context.signal });
        const state = result.raised ? "the upgrade is finished" : "there is no upgrade to finish";
        return printResult(context, result, () => `${state}; the level is ${result.level}\n`);
      }),
    );
  withExamples(finish, ["balsa upgrade finish"]);
}
