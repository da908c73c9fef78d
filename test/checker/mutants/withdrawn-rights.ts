/** Bugs in which a restart or a lagging node brings back a right, or hides an attempt to use it. */

import { PendingAccess } from "../../../src/actors/state/pending-access";
import { etcdCalls } from "../../../src/api/etcd/service";
import { Caller } from "../../../src/api/service/caller";
import { type AuditRecord, Service } from "../../../src/api/service/service";
import type { Client } from "../../../src/client";
import type { AccessTable } from "../../../src/model/access";
import type { Access } from "../../../src/model/account";
import { LEVEL_MAX } from "../../../src/model/levels";
import { type AccountId, NO_ACCOUNT } from "../../../src/model/types";
import { RequestMetrics } from "../../../src/observe/requests";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { RIGHTS } from "../check-names";
import { ADMIN_TOKEN } from "../workloads/programs";
import { ALL, allow } from "./account-scripts";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

const NONE = { read: [], write: [] };
const TIMEOUT_MS = 2000;

function runningOf({ id, running }: SimulatedNode) {
  if (running === null) throw new Error(`node ${id} is not running`);
  return running;
}

/** Proposes a change of the accounts that a node has applied. */
function propose({ run }: Stage, node: SimulatedNode, change: (access: Access) => Access): void {
  const { access, index: expectedIndex } = runningOf(node).projection.access;
  const command = {
    op: "access",
    idempotencyKey: null,
    expectedIndex,
    access: change(access),
  } as const;
  const { proposals } = inspect(runningOf(node));
  const send = () => proposals.propose(command, trusted(TIMEOUT_MS), () => {});
  run.cluster.act(() => node.process.run(send));
}

/** The first account is the administrator, and the second the holder. */
const promoteHolder = (access: Access): Access => ({
  ...access,
  accounts: access.accounts.map((one) => ({ ...one, read: access.accounts[0]?.read ?? [] })),
});
const removeHolder = (access: Access): Access => ({
  ...access,
  accounts: access.accounts.slice(0, 1),
});

/** Restarts a node that is cut off. The holder then sends it a stale read, which is checked. */
function returnAlone({ kit }: Stage, node: SimulatedNode): void {
  kit.isolate(node);
  kit.kill(node);
  kit.boot(node);
  kit.run(1000);
}

/** The commit of the removal is not on disk, because no entry follows it. */
const restartAfterRemoval = (hasLoser: boolean): Script => ({
  seedsMax: 1,
  play(stage) {
    const { kit } = stage;
    allow(stage, ALL);
    const leader = kit.leader();
    propose(stage, leader, removeHolder);
    if (hasLoser) propose(stage, leader, (access) => access);
    kit.run(100);
    returnAlone(stage, leader);
  },
});

/** A leader that is cut off appends a write and then a change, and restarts. */
function restartWithUncommitted(stage: Stage, change: (access: Access) => Access): SimulatedNode {
  const { kit } = stage;
  const leader = kit.leader();
  kit.isolate(leader);
  stage.write(leader, "never committed");
  propose(stage, leader, change);
  kit.run(50);
  returnAlone(stage, leader);
  return leader;
}

/** Runs a program, and returns whether it has succeeded. */
function succeeds({ kit, run }: Stage, program: () => Promise<unknown>): boolean {
  let isOk = false;
  run.programs.runOn(run.programs.addReliableHost("script"), async () => {
    isOk = await program().then(
      () => true,
      () => false,
    );
  });
  kit.run(TIMEOUT_MS);
  return isOk;
}

/** An anonymous client calls a follower that is paused while authentication is turned on. */
const anonymousCall = (call: (client: Client) => Promise<unknown>): Script => ({
  seedsMax: 1,
  play(stage) {
    const { demand, kit, run, write } = stage;
    write(kit.leader(), "before the accounts");
    kit.until(() => kit.nodes.every((node) => runningOf(node).projection.level === LEVEL_MAX));
    const [follower] = kit.others(kit.leader());
    if (follower === undefined) throw new Error("three nodes");
    const { applier, raft } = inspect(runningOf(follower));
    const applyThrough = applier.applyThrough.bind(applier);
    applier.applyThrough = () => {};
    allow(stage, ALL);
    const resume = () => {
      applier.applyThrough = applyThrough;
      applyThrough(raft.context.commitIndex);
    };
    run.cluster.clock.schedule(100, resume, follower.process);
    const host = run.programs.addReliableHost("anonymous");
    const client = host.createClient({ endpoints: [endpointOf(follower)], timeoutMs: TIMEOUT_MS });
    const isServed = succeeds(stage, () => call(client));
    demand(RIGHTS, () => !isServed, 0);
  },
});

/** An administrator tries to remove `root` through the etcd port. */
const removeRoot: Script = {
  seedsMax: 1,
  play(stage) {
    allow(stage, ALL);
    const records: AuditRecord[] = [];
    const service = runningOf(stage.kit.leader()).openService({
      requests: new RequestMetrics(),
      audit: (record) => records.push(record),
      onInternalError: () => {},
    });
    const context = {
      metadata: new Map([["token", ADMIN_TOKEN]]),
      signal: new AbortController().signal,
      deadlineMs: null,
      certificateName: null,
      abort() {},
      whenSent() {},
    };
    const remove = etcdCalls(service)["/etcdserverpb.Auth/UserDelete"];
    succeeds(stage, async () => remove?.({ name: "root" }, context));
    stage.demand(RIGHTS, () => records.some(({ action }) => action === "remove account"), 0);
  },
};

/** Replaces the pending tables that a node enforces. */
const pendingTables =
  (
    select: (tables: readonly AccessTable[]) => readonly AccessTable[],
  ): NonNullable<Mutant["patches"]> =>
  (countCall) => [
    replace<() => readonly AccessTable[]>(
      PendingAccess.prototype,
      "tables",
      (tables) =>
        function (this: PendingAccess) {
          countCall();
          return select(tables.call(this));
        },
    ),
  ];

export const withdrawnRightMutants: readonly Mutant[] = [
  {
    id: "restart-restores-rights",
    bug: "A restarted node uses the old accounts until it has applied the last change again.",
    source: "ours: a node that returned alone after `auth enable` served anonymous backups",
    caughtBy: [RIGHTS],
    patches: pendingTables(() => []),
    script: restartAfterRemoval(false),
  },
  {
    id: "failed-change-hides-removal",
    bug: "A restarted node enforces only the last change in its log, although it lost a race.",
    source: "ours: a change of the accounts is a compare-and-swap",
    caughtBy: [RIGHTS],
    patches: pendingTables((tables) => tables.slice(-1)),
    script: restartAfterRemoval(true),
  },
  {
    id: "pending-change-grants",
    bug: "A restarted node grants the rights of a change that was never committed.",
    source: "ours: unapplied accounts only restrict",
    caughtBy: [RIGHTS],
    ports: (countCall) => ({
      changeActor({ handle }, projection) {
        const get = () => {
          countCall();
          return handle.pendingAccess.at(-1) ?? projection.access;
        };
        Object.defineProperty(handle, "access", { get });
      },
    }),
    script: {
      seedsMax: 1,
      play(stage) {
        allow(stage, NONE);
        restartWithUncommitted(stage, promoteHolder);
      },
    },
  },
  {
    id: "replaced-change-enforced",
    bug: "A restarted node keeps enforcing a change that a later leader has replaced.",
    source: "ours: the log may never reach the index of that change again",
    caughtBy: [RIGHTS],
    patches: (countCall) => [
      replace<(change: { term: number }) => boolean>(
        PendingAccess.prototype,
        "isPending",
        (isPending) =>
          function (this: PendingAccess, change) {
            countCall();
            return isPending.call(this, { ...change, term: Number.POSITIVE_INFINITY });
          },
      ),
    ],
    script: {
      seedsMax: 1,
      play(stage) {
        allow(stage, ALL);
        const former = restartWithUncommitted(stage, removeHolder);
        stage.kit.heal();
        stage.kit.run(1000);
        stage.run.accountHolders.checkRights([former]);
      },
    },
  },
  {
    id: "anonymous-passes-as-node",
    bug: "The change of an anonymous caller is not marked, so it passes for a node's own.",
    source: "ours: an anonymous caller finished an upgrade through a lagging follower",
    caughtBy: [RIGHTS],
    patches: (countCall) => [
      replace<() => AccountId>(
        Caller.prototype,
        "accountFor",
        () =>
          function (this: Caller) {
            if (this.accountId === NO_ACCOUNT) countCall();
            return this.accountId;
          },
      ),
    ],
    script: anonymousCall((client) => client.compact(1)),
  },
  {
    id: "write-checked-once",
    bug: "A node does not catch up before a write that has no second check.",
    source: "ours: an anonymous caller finished an upgrade through a lagging follower",
    caughtBy: [RIGHTS],
    patches: (countCall) => [
      replace<() => boolean>(Caller.prototype, "hasSecondCheck", () => () => {
        countCall();
        return true;
      }),
    ],
    script: anonymousCall((client) => client.finishUpgrade()),
  },
  {
    id: "refusal-not-audited",
    bug: "A change that the etcd port refuses itself leaves no audit line.",
    source: "ours: attempts to remove `root` were not audited",
    caughtBy: [RIGHTS],
    patches: (countCall) => [replace(Service.prototype, "auditRefusal", () => countCall)],
    script: removeRoot,
  },
];
