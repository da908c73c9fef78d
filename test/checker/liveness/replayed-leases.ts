/**
 * With accounts, all nodes restart and replay their logs for longer than a TTL. Then one of them is
 * ready, while the others replay for as long again. No lease whose holder renews it may expire.
 */
import { type LeaseId, leaseId } from "../../../src/model/types";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { LEASE_KEPT, LEASES_EXPIRE } from "../check-names";
import { ENTRY_MS } from "../environment/slow-apply";
import type { Run } from "../run";
import { ADMIN_TOKEN } from "../workloads/programs";
import { quorumOf } from "./core";
import { Replays, replayOutageMsMax } from "./long-replays";
import { isQuotaFull } from "./quota-space";
import { demandService } from "./slow-hardware";

type Nodes = readonly SimulatedNode[];

const TTL_MS = 10_000;
const REPLAY_MS = 1.5 * TTL_MS;
/** Covers an account, the leases and their cached results. */
const STORED_BYTES_MAX = 10_000;

/** Takes the healed nodes. Slow hardware would need a longer TTL. */
export function replayWithLeases(run: Run, nodes: Nodes, progressMs: number): void {
  const { cluster, order, past, scenario } = run;
  if (scenario.setup.conditions || isQuotaFull(run, STORED_BYTES_MAX)) return;
  if (!nodes.every((node) => past.isKeptOn(node))) return;
  const ready = cluster.random.fork("replayed leases").pick(quorumOf(run, nodes).voters);
  const hasAccounts = () => nodes.every(({ running }) => running?.projection.access.isEnabled);
  if (!hasAccounts())
    cluster.act(() => run.accountHolders.change(ready, { holder: 0, rights: null }));
  if (!cluster.runUntil(hasAccounts, progressMs)) return;
  const { abandoned, hosts, renewed } = grantLeases(run, nodes, progressMs);

  for (let ms = 0; ms < REPLAY_MS; ms += ENTRY_MS) {
    cluster.act(() => inspect(cluster.leader() ?? ready)?.raft.step({ type: "noop.requested" }));
  }
  demandService(run, nodes, 0, progressMs);
  const replays = new Replays(run, [ready]);
  const replayFor = (durationMs: number) => {
    for (let ms = 0; ms < durationMs; ms += ENTRY_MS / 3) {
      cluster.run(ENTRY_MS / 3);
      for (const node of nodes) if (hasReachedOwnTerm(node)) replays.finish(node);
    }
  };
  replays.restart(nodes);
  replayFor(REPLAY_MS);
  replays.finish(ready);
  replayFor(replayOutageMsMax(run) + REPLAY_MS);

  for (const [lease, holder] of renewed) {
    if (!order.model.leases.has(lease)) cluster.violate(LEASE_KEPT, `${holder} lost its lease`);
  }
  if (abandoned.some((lease) => order.model.leases.has(lease)))
    cluster.violate(LEASES_EXPIRE, "a lease without renewals outlasts the replay of followers");
  for (const host of hosts) host.kill();
  replays.end(nodes);
  demandService(run, nodes, 0, progressMs);
}

/** A leader that stayed slow from here on would be overloaded, and not replaying. */
function hasReachedOwnTerm({ running }: SimulatedNode): boolean {
  const leadership = running && inspect(running).context.leadership;
  return !!leadership && running.projection.appliedIndex + 1 >= leadership.firstIndex;
}

/** Each node is the only endpoint of one holder, and a further holder has all endpoints. */
function grantLeases(run: Run, nodes: Nodes, progressMs: number) {
  const renewed = new Map<LeaseId, string>();
  const abandoned: LeaseId[] = [];
  const hosts = [nodes, ...nodes.map((node) => [node])].map((own) =>
    run.leaseHolders.start("replayed", async (host) => {
      const client = host.createClient({ endpoints: own.map(endpointOf), token: ADMIN_TOKEN });
      // A replaying node can authenticate only the accounts that it has applied.
      await client.snapshot();
      abandoned.push(leaseId(BigInt((await client.leases.grant(TTL_MS)).lease)));
      const { lease } = await client.leases.grant(TTL_MS);
      // A lock gets no grace, which would otherwise hide a TTL that runs during the replay.
      await client.set(`replayed/${BigInt(lease).toString(16)}`, "held", { lease });
      renewed.set(leaseId(BigInt(lease)), `the client of nodes ${own.map(({ id }) => id)}`);
      for (;;) {
        const isRenewed = await client.leases.renew(lease).catch(run.programs.tolerate);
        await host.sleep(isRenewed ? TTL_MS / 3 : TTL_MS / 20);
      }
    }),
  );
  run.cluster.runUntil(() => renewed.size === hosts.length, progressMs);
  return { abandoned, hosts, renewed };
}
