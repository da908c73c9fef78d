import { MemoryQuota } from "../../../src/actors/writes/memory-quota";
import { SpaceCheck } from "../../../src/actors/writes/space-check";
import { isClientError, type Operation } from "../../../src/client";
import { textToKey } from "../../../src/model/key";
import { term } from "../../../src/model/types";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { toCommand } from "../../../src/simulation/cluster/write-call";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { inspect } from "../../support/inspect";
import { QUOTA_DRAINS, QUOTA_SHARES, RETRY_GETS_RESULT, WITHIN_QUOTA } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

const setup = { quotaBytes: 10_000 };

/** Sends a set. The returned list receives its result. */
function set({ run }: Stage, node: SimulatedNode, key: string, bytes: number): unknown[] {
  const value = { kind: "text", text: "x".repeat(bytes) } as const;
  const write = { op: "set", key: textToKey(key), value, condition: null } as const;
  const command = toCommand({ ...write, idempotencyKey: key });
  const ends: unknown[] = [];
  run.cluster.act(() =>
    node.ask(
      (end) => ends.push(end),
      (actor, done) => inspect(actor).proposals.propose(command, trusted(2000), done),
    ),
  );
  return ends;
}

const isRejected = (ends: readonly unknown[]): boolean =>
  ends.some((end) => (end as { code?: string }).code === "out_of_space");

function expectNoRejection({ kit, run }: Stage, ends: readonly unknown[]): void {
  kit.run(2500);
  if (isRejected(ends)) {
    run.cluster.violate(RETRY_GETS_RESULT, "an applied write was reported as not applied");
  }
}

const patch = <Member>(name: string, wrap: (original: Member) => Member) => [
  replace(MemoryQuota.prototype, name, wrap),
];

const writesInFlightIgnored: Mutant = {
  id: "quota-ignores-writes-in-flight",
  bug: "The quota is checked against the applied state, without the other writes of a batch.",
  source: "ours: writes in flight count",
  caughtBy: [WITHIN_QUOTA],
  patches: (countCall) =>
    patch<MemoryQuota["beginBatch"]>(
      "beginBatch",
      (original) =>
        function (this: MemoryQuota) {
          countCall();
          // Each check gets a batch of its own, whose reservation lies beyond the log.
          return (...args) => original.call(this)(...args);
        },
    ),
  script: {
    setup,
    seedsMax: 1,
    play(stage) {
      stage.kit.run(2000);
      for (const key of ["a", "b", "c", "d"]) set(stage, stage.kit.leader(), key, 4000);
      stage.kit.run(500);
    },
  },
};

const retryRejected: Mutant = {
  id: "quota-rejects-retry",
  bug: "The quota rejects the retry of a write that was applied.",
  source: "ours: outcomes are accurate",
  caughtBy: [RETRY_GETS_RESULT],
  ports: (countCall) => ({
    changeActor(_, projection) {
      projection.findEarlierResult = () => {
        countCall();
        return null;
      };
    },
  }),
  script: {
    setup,
    seedsMax: 1,
    play(stage) {
      const leader = stage.kit.leader();
      set(stage, leader, "retried", 6000);
      stage.kit.run(500);
      stage.run.cluster.act(() => deleteKey(leader, "retried"));
      set(stage, leader, "filler", 6000);
      stage.kit.run(500);
      expectNoRejection(stage, set(stage, leader, "retried", 6000));
    },
  },
};

function deleteKey(node: SimulatedNode, key: string): void {
  const write = { op: "delete", key: textToKey(key), condition: null } as const;
  const command = toCommand({ ...write, idempotencyKey: null });
  node.ask(
    () => {},
    (actor, done) => inspect(actor).proposals.propose(command, trusted(2000), done),
  );
}

const deposedLeaderRejects: Mutant = {
  id: "deposed-leader-rejects-retry",
  bug: "A deposed leader rejects a retry by its outdated state, although its successor applied it.",
  source: "ours: outcomes are accurate",
  caughtBy: [RETRY_GETS_RESULT],
  patches: (countCall) => [
    replace<SpaceCheck["beginBatch"]>(
      SpaceCheck.prototype,
      "beginBatch",
      (original) =>
        function (this: SpaceCheck, isInFlight) {
          const check = original.call(this, isInFlight);
          return (write) => {
            countCall();
            // One of the first terms is the current one.
            let decision = check(write);
            for (let at = 1; decision === "confirm" && at < 100; at++) {
              decision = check({ ...write, confirmedIn: term(at) });
            }
            return decision;
          };
        },
    ),
  ],
  script: {
    setup,
    seedsMax: 3,
    play(stage) {
      const { kit, run } = stage;
      const deposed = kit.leader();
      set(stage, deposed, "filler", 6000);
      kit.run(500);
      const others = kit.others(deposed);
      const [survivor] = others;
      if (survivor === undefined) throw new Error("expected several nodes");
      run.cluster.network.partition([[deposed.id], others.map(({ id }) => id)]);
      run.cluster.act(() => deposed.pause());
      kit.run(2000);
      run.cluster.act(() => deleteKey(survivor, "filler"));
      kit.run(200);
      set(stage, survivor, "retried", 6000);
      kit.run(200);
      run.cluster.act(() => deposed.resume());
      expectNoRejection(stage, set(stage, deposed, "retried", 6000));
    },
  },
};

const sharesIgnored: Mutant = {
  id: "quota-shares-ignored",
  bug: "An account without rights fills the quota with leases, so that no other one can write.",
  source: "ours: fair shares",
  caughtBy: [QUOTA_SHARES],
  patches: (countCall) =>
    patch<MemoryQuota["beginBatch"]>(
      "beginBatch",
      (original) =>
        function (this: MemoryQuota) {
          countCall();
          const check = original.call(this);
          return (command, _, isExecuted) => check(command, null, isExecuted);
        },
    ),
  script: {
    setup: { quotaBytes: 25_000 },
    seedsMax: 1,
    play(stage) {
      const { kit, run } = stage;
      kit.run(2000);
      const rights = { read: [], write: [] };
      run.cluster.act(() => run.accountHolders.change(kit.leader(), { holder: 0, rights }));
      kit.run(400);
      for (let count = 0; count < 40; count++) {
        run.accountHolders.act(kit.leader(), { holder: 0, kind: "grant", key: "", other: "" });
        kit.run(20);
      }
      kit.run(400);
      const ends = set(stage, kit.leader(), "other", 2000);
      kit.run(400);
      if (isRejected(ends))
        run.cluster.violate(QUOTA_SHARES, "one account's leases fill the quota");
    },
  },
};

const retryRejectedOnFullDisk: Mutant = {
  ...retryRejected,
  id: "full-disk-rejects-retry",
  bug: "Full disks reject the retry of a write that was applied.",
  script: {
    seedsMax: 1,
    play(stage) {
      const { kit, run } = stage;
      set(stage, kit.leader(), "retried", 10);
      kit.run(500);
      for (const { disk } of run.cluster.nodes) disk.capacityBytes = disk.usedBytes;
      let ends: unknown[] = [];
      for (let count = 0; count < 200 && !isRejected(ends); count++) {
        ends = set(stage, kit.leader(), `filler-${count}`, 100);
        kit.run(100);
      }
      expectNoRejection(stage, set(stage, kit.leader(), "retried", 10));
      for (const { disk } of run.cluster.nodes) disk.capacityBytes = Number.POSITIVE_INFINITY;
    },
  },
};

/** Fills the quota, and renames a key again and again. Each rename adds 100 bytes. */
const renaming: Script = {
  setup,
  seedsMax: 1,
  play(stage) {
    const { kit, run } = stage;
    kit.run(2000);
    let renames: number | null = null;
    run.programs.start("consumer", async (host) => {
      const client = run.programs.client(host, kit.leader());
      const fits = (then: Operation[]) =>
        client.txn({ then }).then(
          () => true,
          (error) => (isClientError(error, "out_of_space") ? false : Promise.reject(error)),
        );
      await fits([{ set: "job/0", value: "" }]);
      for (let at = 0, bytes = 4096; bytes >= 1; at++) {
        if (!(await fits([{ set: `filler/${at}`, value: "x".repeat(bytes) }]))) bytes >>= 1;
      }
      const rename = (at: number) => [
        { delete: `job/${at}` },
        { set: `job/${at + 1}`, value: "x".repeat(100 * (at + 1)) },
      ];
      let count = 0;
      while (count < 50 && (await fits(rename(count)))) count++;
      renames = count;
    });
    kit.until(() => renames !== null, 20_000);
    if (renames === 0) run.cluster.violate(QUOTA_DRAINS, "the first rename is rejected");
  },
};

const reserveMissing: Mutant = {
  id: "quota-reserve-missing",
  bug: "A full quota rejects the renames with which a consumer would free memory.",
  source: "ours: workers can drain a backlog",
  caughtBy: [QUOTA_DRAINS],
  patches: (countCall) => [
    replace<KvProjection["findDrainStep"]>(KvProjection.prototype, "findDrainStep", () => () => {
      countCall();
      return null;
    }),
  ],
  script: renaming,
};

const reserveUnbounded: Mutant = {
  id: "quota-reserve-unbounded",
  bug: "The steps of draining are exempt from the quota, so renames can grow a key without bound.",
  source: "ours: the reserve is bounded",
  caughtBy: [WITHIN_QUOTA],
  patches: (countCall) => [
    replace<(...args: unknown[]) => string | null>(
      KvProjection.prototype,
      "findDrainStep",
      (original) =>
        function (this: KvProjection, ...args) {
          countCall();
          return original.apply(this, args) && "exempt";
        },
    ),
  ],
  script: renaming,
};

export const quotaMutants = [
  writesInFlightIgnored,
  retryRejected,
  deposedLeaderRejects,
  sharesIgnored,
  retryRejectedOnFullDisk,
  reserveMissing,
  reserveUnbounded,
];
