/** Bugs around members whose address has changed: in `--peers`, in the log, or in DNS. */
import { GivenAddresses } from "../../../src/actors/members/given-addresses";
import { InboundWait } from "../../../src/actors/status/inbound-wait";
import type { Member } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { COPY_STAYS_APART, LINKS_OPEN, READINESS, READY_PROMPTLY } from "../check-names";
import { OUTDATED_LISTS, playDrill } from "../copies";
import { isReady } from "../liveness/core";
import { checkRollingRestart, DNS_TTL_MS } from "../liveness/fault-phases";
import { PROGRESS_MS_MAX } from "../liveness/liveness";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

type Patches = NonNullable<Mutant["patches"]>;
type Wait = InboundWait["awaitedVoter"];

/** The documented limit of the wait for inbound links. */
const WAIT_MS_MAX = 35_000;
/** Time for a restarted node to be found and to catch up. */
const CATCH_UP_MS = 2000;

const history = (play: (seed: string) => void): Script => ({
  seedsMax: 1,
  play: ({ run }) => play(run.scenario.seed),
});

/** Replaces the check of the logged address's reply. */
const confirming =
  (
    isConfirmed: (
      original: (members: readonly Member[]) => boolean,
      members: readonly Member[],
    ) => boolean,
  ): Patches =>
  (countCall) => [
    replace<(members: readonly Member[]) => boolean>(
      GivenAddresses.prototype,
      "listsCurrentAddress",
      (original) =>
        function (this: GivenAddresses, members) {
          countCall();
          return isConfirmed(original.bind(this), members);
        },
    ),
  ];

const waiting =
  (wait: (original: Wait, ...args: Parameters<Wait>) => ReturnType<Wait>): Patches =>
  (countCall) => [
    replace<Wait>(
      InboundWait.prototype,
      "awaitedVoter",
      (original) =>
        function (this: InboundWait, peers, uptimeMs) {
          countCall();
          return wait(original.bind(this), peers, uptimeMs);
        },
    ),
  ];

interface Roles {
  readonly leader: SimulatedNode;
  readonly follower: SimulatedNode;
  readonly restarted: SimulatedNode;
}

function withRoles(play: (stage: Stage, roles: Roles) => void, nodes = 3): Script {
  return {
    seedsMax: 1,
    setup: { nodes, streams: true },
    play(stage) {
      const { kit } = stage;
      kit.until(() => kit.nodes.every(isReady));
      const leader = kit.leader();
      const [follower = leader, restarted = leader] = kit.others(leader);
      play(stage, { follower, leader, restarted });
    },
  };
}

/** Scripts that the rules for the first readiness must pass. */
export const readinessScripts = {
  staleFollower: withRoles(({ kit, run }, { follower, leader, restarted }) => {
    const staleMs = (from: SimulatedNode) => (from === follower ? DNS_TTL_MS : 0);
    const rollout = { order: [restarted, leader], staleMs };
    checkRollingRestart(run, kit.nodes, rollout, PROGRESS_MS_MAX);
  }),

  /** The restarted node has caught up before its first handshake with the follower. */
  distantFollower: withRoles(({ demand, kit, run }, { follower, restarted }) => {
    kit.kill(restarted);
    run.cluster.network.cacheStaleAddress(follower.host, restarted.host, DNS_TTL_MS);
    run.cluster.network.clog(restarted.host, follower.host, CATCH_UP_MS);
    kit.boot(restarted);
    demand(READY_PROMPTLY, () => isReady(restarted), CATCH_UP_MS);
    demand(READINESS, () => !isReady(restarted), 2 * CATCH_UP_MS);
  }),

  downVoter: withRoles(({ demand, kit }, { follower, restarted }) => {
    kit.losePower(follower);
    kit.kill(restarted);
    kit.boot(restarted);
    demand(READY_PROMPTLY, () => isReady(restarted), CATCH_UP_MS);
  }, 5),

  neverFound: withRoles(({ demand, kit, run }, { follower, restarted }) => {
    kit.kill(restarted);
    run.cluster.network.cacheStaleAddress(follower.host, restarted.host, 10 * WAIT_MS_MAX);
    kit.boot(restarted);
    demand(READY_PROMPTLY, () => isReady(restarted), WAIT_MS_MAX + CATCH_UP_MS);
  }),

  /** A follower returns with a stale entry for a node that has been ready. */
  laterLoss: withRoles(({ demand, kit, run }, { follower, restarted }) => {
    kit.run(CATCH_UP_MS);
    demand(READY_PROMPTLY, () => isReady(restarted), 0);
    kit.kill(follower);
    run.cluster.network.cacheStaleAddress(follower.host, restarted.host, DNS_TTL_MS);
    kit.boot(follower);
    kit.run(CATCH_UP_MS);
    demand(READY_PROMPTLY, () => isReady(restarted), 0);
  }),
};

const copied = { source: "Balsa 0.11.0", caughtBy: [COPY_STAYS_APART] } as const;
const outdated = {
  source: "src/actors/members/given-addresses.ts",
  caughtBy: [LINKS_OPEN],
} as const;
const delayed = {
  source: "src/actors/status/inbound-wait.ts",
  caughtBy: [READY_PROMPTLY],
} as const;

export const addressMutants: readonly Mutant[] = [
  {
    ...copied,
    id: "copy-dials-original",
    bug: "A node falls back to the address in its log, whichever cluster is there.",
    patches: confirming(() => true),
    script: history((seed) => playDrill(seed, { late: 2 })),
  },
  {
    ...copied,
    id: "joining-copy-dials-original",
    bug: "A node that joins a copy dials its predecessor at the address in the log.",
    patches: (countCall) => [
      replace<GivenAddresses["addressOf"]>(
        GivenAddresses.prototype,
        "addressOf",
        (addressOf) =>
          function (this: GivenAddresses, { diskId, id, peerAddress }) {
            countCall();
            return addressOf.call(this, { diskId, id, peerAddress });
          },
      ),
    ],
    script: history((seed) => playDrill(seed, { late: 2, isEmpty: true })),
  },
  {
    ...outdated,
    id: "outdated-address-kept",
    bug: "A node never falls back from an outdated `--peers` to its log.",
    patches: confirming(() => false),
    script: history(OUTDATED_LISTS.afterSeveralMoves),
  },
  {
    ...outdated,
    id: "common-peer-ignored",
    bug: "A moved node falls back to its log only if the member already knows of the move.",
    patches: confirming((original, members) => original(members.filter(({ id }) => id === 1))),
    script: history(OUTDATED_LISTS.whileMoving),
  },
  {
    id: "ready-before-follower-connects",
    bug: "A restarted node is ready while a follower still dials its former address.",
    source: "Balsa 0.11.0",
    caughtBy: [READINESS],
    patches: waiting(() => null),
    script: readinessScripts.staleFollower,
  },
  {
    ...delayed,
    id: "distant-voter-overlooked",
    bug: "The wait for inbound links ends before the first dial of a voter has completed.",
    caughtBy: [READINESS],
    patches: waiting((original, peers, uptimeMs) =>
      original(
        peers.filter(({ link }) => link?.state === "open"),
        uptimeMs,
      ),
    ),
    script: readinessScripts.distantFollower,
  },
  {
    ...delayed,
    id: "ready-waits-for-down-voter",
    bug: "A restarted node waits for a voter that is down.",
    patches: waiting((original, peers, uptimeMs) => {
      const down = peers.find(({ link }) => link?.state !== "open");
      return down?.id ?? original(peers, uptimeMs);
    }),
    script: readinessScripts.downVoter,
  },
  {
    ...delayed,
    id: "ready-waits-without-limit",
    bug: "A restarted node waits forever for a voter that cannot connect to it.",
    patches: waiting((original, peers) => original(peers, 0)),
    script: readinessScripts.neverFound,
  },
  {
    ...delayed,
    id: "ready-node-waits-again",
    bug: "A ready node becomes unready when a restarted voter cannot connect to it.",
    patches: waiting(
      (_, peers) =>
        peers.find(({ link }) => link?.state === "open" && !link.hasInbound)?.id ?? null,
    ),
    script: readinessScripts.laterLoss,
  },
];
