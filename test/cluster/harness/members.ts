/** Helpers that change and inspect the membership. */
import { expect } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import type { Reply } from "./api-client";
import type { Cluster } from "./cluster";
import { eventually } from "./deadline";
import type { NodeProcess } from "./node-process";

export interface MemberBody {
  readonly id: number;
  readonly peer_address: string;
  readonly address: string | null;
  readonly state: "joining" | "learner" | "voter";
  readonly healthy: boolean;
}
export interface MembersBody {
  readonly leader_id: number | null;
  readonly committed: boolean;
  readonly members: readonly MemberBody[];
  readonly removed: readonly number[];
}
export interface RemovedBody {
  readonly id: number;
  readonly index: number;
  readonly committed?: false;
}

export const peerAddressOf = ({ options }: NodeProcess) => `127.0.0.1:${options.peerPort}`;

/** Sends a membership request to `via`. */
export const membershipRequest = <Body>(
  cluster: Cluster,
  via: NodeProcess,
  ...[method, path, options]: [string, string, { body?: object; timeoutMs?: number }?]
): Promise<Reply<Body>> =>
  cluster.withClient(via, (client) => client.members<Body>(method, path, options));

/** Returns the members as reported by `via`. */
export async function membersBy(cluster: Cluster, via: NodeProcess): Promise<MembersBody> {
  const reply = await membershipRequest<MembersBody>(cluster, via, "GET", "members");
  if (!reply.ok) throw new Error(`node ${via.id}: ${reply.code} ${reply.detail}`);
  return reply.body;
}

/** Returns the voter IDs as reported by `via`. */
export const votersBy = async (cluster: Cluster, via: NodeProcess): Promise<readonly number[]> =>
  (await membersBy(cluster, via)).members
    .filter(({ state }) => state === "voter")
    .map(({ id }) => id);

/** Retries a change until it is accepted, because the leader's own changes can block it. */
export async function change<Body>(
  cluster: Cluster,
  via: NodeProcess,
  ...[method, path, options]: [string, string, { body?: object; timeoutMs?: number }?]
): Promise<Body> {
  const reply = await eventually(`${method} ${path}`, EVENT_MS_MAX, async () => {
    const response = await membershipRequest<Body>(cluster, via, method, path, {
      timeoutMs: EVENT_MS_MAX,
      ...options,
    });
    const canRetry = !response.ok && response.status === 409 && response.isRetryable;
    return canRetry ? null : response;
  });
  if (reply.ok) return reply.body;
  throw new Error(`node ${via.id}: ${reply.code} ${reply.detail}`);
}

/** Waits until `via` reports `node` in the given state. */
export const becomes = (
  cluster: Cluster,
  { node, via }: { node: NodeProcess; via: NodeProcess },
  state: MemberBody["state"],
) =>
  eventually(`node ${node.id} to be a ${state}`, EVENT_MS_MAX, async () => {
    const { members } = await membersBy(cluster, via);
    return members.some((member) => member.id === node.id && member.state === state) ? true : null;
  });

/** Transfers leadership to `node`, retrying until it is the leader. */
export const lead = (cluster: Cluster, node: NodeProcess) =>
  eventually(`node ${node.id} to lead`, EVENT_MS_MAX, async () => {
    if ((await cluster.leader()).id === node.id) return true;
    await change(cluster, node, "POST", "transfer-leadership", { body: { to: node.id } });
    return null;
  });

/** Adds and starts `node`, waits for its promotion, and adds it to the clients' endpoints. */
export async function grow(cluster: Cluster, node: NodeProcess, via = cluster.inTurn()) {
  node.start();
  const body = { id: node.id, peer_address: peerAddressOf(node) };
  await change(cluster, via, "POST", "members", { body });
  await becomes(cluster, { node, via }, "voter");
  await cluster.writable([node]);
  cluster.admit(node);
}

/** Removes `node` and waits for it to exit. */
export async function shrink(cluster: Cluster, node: NodeProcess, via = cluster.inTurn()) {
  await change<RemovedBody>(cluster, via, "DELETE", `members/${node.id}`);
  await expectRemovedExit(node);
  cluster.dismiss(node);
}

/** Expects a removed node to exit with code 0 and log the reason. */
export async function expectRemovedExit(node: NodeProcess): Promise<void> {
  expect(await node.exitCode(EVENT_MS_MAX)).toBe(0);
  const expected = `balsa: node ${node.id} was removed from the cluster`;
  expect(node.log().split(expected)).toHaveLength(2);
}
