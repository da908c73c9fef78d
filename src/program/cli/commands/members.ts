/** The `members` command, which lists and changes cluster membership. */
import type { CommandUnknownOpts } from "@commander-js/extra-typings";
import type { MemberAnswer, MembersAnswer } from "../../../client/index";
import { readPositive } from "../arguments";
import { type Context, printResult, type Run } from "../context";
import { withExamples } from "../examples";
import { findMemberId, nameColumn, readMember } from "../member-names";
import { type Column, renderTable } from "../table";
import { describeVersions } from "../versions";

export function addMembers(program: CommandUnknownOpts, run: Run): void {
  const members = program.command("members").description("list and change the members");
  members
    .command("list", { isDefault: true })
    .description("list the members (the default)")
    .action(() =>
      run(async (context) => {
        const result = await context.client.members.list({ signal: context.signal });
        return printResult(context, result, () => renderMembers(result, context));
      }),
    );
  addAddCommand(members, run);
  addPromoteMoveRemove(members, run);
  withExamples(members, [
    "balsa members",
    "balsa members add 4 127.0.0.1:9084 --wait --timeout 1m",
    "balsa members remove 1",
  ]);
}

function addAddCommand(members: CommandUnknownOpts, run: Run): void {
  const add = members
    .command("add")
    .description("add a node as a learner; it is promoted once it has caught up")
    .argument("<id>", "a node id that the cluster has never used", readPositive)
    .argument("<peer-address>", "host:port of its peer port")
    .option("--learner", "keep it a learner, which replicates the log but does not vote")
    .option("--wait", "wait until it is a voter, or a learner that has caught up")
    .action((id, peerAddress, { learner, wait }) =>
      run(async (context) => {
        const options = {
          ...(learner === true && { learner }),
          ...(wait === true && { wait }),
          signal: context.signal,
        };
        return printMember(context, await context.client.members.add(id, peerAddress, options));
      }),
    );
  withExamples(add, [
    "balsa members add 4 127.0.0.1:9084",
    "balsa members add 5 127.0.0.1:9085 --learner",
    "balsa members add 4 127.0.0.1:9084 --wait --timeout 1m",
  ]);
}

function addPromoteMoveRemove(members: CommandUnknownOpts, run: Run): void {
  members
    .command("promote")
    .description("promote a learner to a voter")
    .argument("<id>", "id or name of the learner", readMember)
    .action((member) =>
      run(async (context) => {
        const id = await findMemberId(context, member);
        const { client, signal } = context;
        return printMember(context, await client.members.promote(id, { signal }));
      }),
    );
  members
    .command("move")
    .description("change the peer address of a member")
    .argument("<id>", "id or name of the member", readMember)
    .argument("<peer-address>", "host:port of its peer port")
    .action((idOrName, peerAddress) =>
      run(async (context) => {
        const id = await findMemberId(context, idOrName);
        const { client, signal, terminal } = context;
        const moved = await client.members.move(id, peerAddress, { signal });
        const member = await waitUntilHealthy(context, moved);
        if (!member.healthy) {
          const advice = "start it there, or move it back, before you change other members";
          terminal.printError(
            `balsa: warning: node ${idOrName} cannot be reached at ${peerAddress}: ${advice}`,
          );
        }
        return printMember(context, member);
      }),
    );
  members
    .command("remove")
    .description("remove a member permanently; its id cannot be reused")
    .argument("<id>", "id or name of the member", readMember)
    .option("--force", "remove it even if no reachable quorum would remain")
    .action((member, { force }) =>
      run(async (context) => {
        const id = await findMemberId(context, member);
        const { client, signal } = context;
        const options = { ...(force === true && { force }), signal };
        const result = await client.members.remove(id, options);
        const isPending = result.committed === false;
        const pendingNote = isPending
          ? "; it takes effect once a quorum of the remaining nodes responds"
          : "";
        return printResult(context, result, () => `node ${member} is removed${pendingNote}\n`);
      }),
    );
}

/** The interval and number of health checks of a member at its new address. */
const POLL_MS = 200;
const POLLS_MAX = 10;

/** Polls a moved member until it is healthy or the polls run out, and returns its status. */
async function waitUntilHealthy(
  { client, pause, signal }: Context,
  moved: MemberAnswer,
): Promise<MemberAnswer> {
  for (let polls = 1; ; polls++) {
    await pause(POLL_MS);
    const member = await client.members.get(moved.id, { signal }).catch(() => null);
    // The move has succeeded even if it has made the cluster unavailable.
    if (member === null) return { ...moved, healthy: false };
    if (member.healthy || polls === POLLS_MAX) return member;
  }
}

const printMember = (context: Context, member: MemberAnswer): Promise<undefined> =>
  printResult(
    context,
    member,
    () => `node ${member.name ?? member.id} at ${member.peer_address}: ${describeState(member)}\n`,
  );

function describeState({ state, stays_learner }: MemberAnswer): string {
  if (state === "voter") return "voter";
  if (stays_learner) return state === "joining" ? "learner, not connected yet" : "learner";
  return state === "joining" ? "not connected yet" : "learner, to be promoted";
}

function renderMembers(result: MembersAnswer, context: Context): string {
  const { paint } = context;
  const { committed, index, leader_id, members, removed } = result;
  const columns: readonly Column<MemberAnswer>[] = [
    { heading: "NODE", cell: ({ id }) => `${id}`, isNumber: true },
    ...nameColumn(members),
    { heading: "STATE", cell: describeState },
    {
      heading: "HEALTH",
      cell: ({ healthy, id }) =>
        healthy ? (id === leader_id ? "leads" : "healthy") : "unreachable",
      paint: (text, { healthy }) => paint(healthy ? "green" : "red", text),
    },
    { heading: "LAST", cell: ({ last_log_index }) => `${last_log_index ?? "-"}`, isNumber: true },
    { heading: "PEER ADDRESS", cell: ({ peer_address }) => peer_address },
    { heading: "API ADDRESS", cell: ({ address }) => address ?? "-" },
  ];
  const title = index === 0 ? "Initial membership" : `As of entry ${index}`;
  const head = `${title}${committed ? "" : ", which is not committed yet"}\n\n`;
  const gone = removed.length === 0 ? "" : `\nRemoved permanently: ${removed.join(", ")}\n`;
  return head + renderTable(members, columns, context) + describeVersions(members) + gone;
}
