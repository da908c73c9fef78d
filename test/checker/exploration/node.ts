/**
 * One node as an immutable value: the production machine, hosted as in `enrollment.actor.ts`.
 * Timers fire at once, because a pause looks the same to the peers as a slow inquiry.
 */
import { initialTransition, type StateValue, transition } from "xstate";
import {
  type EnrollmentContext,
  type EnrollmentEffect,
  type EnrollmentEvent,
  enrollmentMachine,
} from "../../../src/machines/enrollment/enrollment.machine";
import { needsBackup, needsListing } from "../../../src/machines/enrollment/founding";
import { replyToInquiry, stateOf } from "../../../src/machines/enrollment/replies";
import {
  type Admission,
  type FoundingSettings,
  findUnformed,
  type Listing,
} from "../../../src/machines/enrollment/survey";
import type { WaitReason } from "../../../src/machines/enrollment/wait-reasons";
import type { InquiryReply } from "../../../src/model/enrollment";
import { type ClusterId, logIndex } from "../../../src/model/types";
import { diskSeedOf, NAMES } from "./disk-ids";
import {
  createReplica,
  type EnrollRequest,
  isRestored,
  memberState,
  type Replica,
} from "./raft-stub";

/** A node's flags, and the backups that it finds. */
export interface Environment extends Partial<FoundingSettings> {
  readonly listing?: Listing;
  /** The checksum of the backup that `--restore` currently stands for. */
  readonly checksum?: number;
}

export interface Node {
  readonly name: string;
  readonly environment: Environment;
  readonly replica: Replica | null;
  /** The last request to enroll. It can still arrive after a timeout or a crash. */
  readonly request: EnrollRequest | null;
  /** The cluster whose entries the node has stored since its disk was last wiped. */
  readonly heldDataOf: ClusterId | null;
  readonly machine: { readonly value: StateValue; readonly context: EnrollmentContext };
  /** What the machine replies to inquiries, or null while Raft runs. */
  readonly applicantReply: InquiryReply | null;
  readonly awaits: "survey" | "checkFounders" | "enroll" | null;
  /** What each peer has replied to the current survey. The node has not acted on it yet. */
  readonly replies: readonly (InquiryReply | null)[];
}

const PEERS = NAMES.map((name) => ({ name, address: `${name}:9080` }));
const NO_REPLIES = NAMES.map(() => null);
const TIMEOUT: InquiryReply = { kind: "failed", reason: "no response" };

type Durable = Omit<Node, "applicantReply" | "awaits" | "machine" | "replies">;

export const createNode = (name: string, environment: Environment): Node =>
  boot({ name, environment, replica: null, request: null, heldDataOf: null });

function boot(node: Durable): Node {
  const { checksum, listing: _, ...flags } = node.environment;
  const input = {
    naming: { ...PEERS[NAMES.indexOf(node.name)], peers: PEERS },
    plan: checksum === undefined ? "empty" : "restore",
    restoreFile: checksum === undefined ? null : "backups",
    ...{ pinnedCluster: null, mustFound: false, abandonedClusters: [], ...flags },
    diskSeed: diskSeedOf(node.name),
    hasData: node.replica !== null,
  };
  const replica = node.replica && { ...node.replica, hasLeader: false };
  return advance({ ...node, replica }, initialTransition(enrollmentMachine, input));
}

function stepMachine({ machine: { context, value }, name }: Node, event: EnrollmentEvent) {
  const state = { value, context: { ...context, diskSeed: diskSeedOf(name) } };
  return transition(enrollmentMachine, enrollmentMachine.resolveState(state), event);
}

export const send = (node: Node, event: EnrollmentEvent): Node =>
  advance(node, stepMachine(node, event));

/** Clears what the machine overwrites before it reads it again, so that equal states merge. */
export function withoutHistory(node: Node): Node {
  const forgotten = {
    survey: [],
    listing: null,
    decision: null,
    admission: null,
    reason: "",
    hasData: false,
  };
  // A member draws a new disk ID before it applies again.
  const unused = node.applicantReply === null && { diskId: "", pledge: null };
  const context = { ...node.machine.context, ...forgotten, ...unused, diskSeed: "", renewals: 0 };
  return { ...node, machine: { ...node.machine, context } };
}

function advance(before: Durable, [snapshot, actions]: ReturnType<typeof stepMachine>): Node {
  if (snapshot.status === "error") throw snapshot.error;
  const machine = { value: snapshot.value, context: snapshot.context };
  const applicantReply = snapshot.matches("member") ? null : replyToInquiry(snapshot.context);
  let node: Node = { ...before, machine, applicantReply, awaits: null, replies: NO_REPLIES };
  for (const { params, type } of actions) {
    if (type === "xstate.emit") node = perform(node, params.event);
    if (type === "xstate.raise") node = send(node, params.event);
  }
  return node;
}

function perform(node: Node, effect: EnrollmentEffect): Node {
  const { context } = node.machine;
  switch (effect.type) {
    case "listen":
    case "report":
      return node;
    case "survey":
    case "checkFounders":
      return { ...node, awaits: effect.type };
    case "enroll": {
      const { address, name } = context.naming;
      const sponsor = NAMES.indexOf(effect.sponsor.name);
      const request = { address, name, diskId: context.diskId, replaces: effect.replaces, sponsor };
      return { ...node, awaits: "enroll", request };
    }
    case "startNode":
      return startNode(node, effect.admission);
    case "stopNode": {
      const replica = stateOf(context).kind === "empty" ? null : node.replica;
      return send({ ...node, replica }, { type: "node.stopped" });
    }
  }
}

function startNode(node: Node, admission: Admission | null): Node {
  const replica = admission ? createReplica(admission) : node.replica;
  if (replica?.log !== "corrupt") {
    return send({ ...node, replica }, { type: "node.started", unformed: unformedOf(replica) });
  }
  const { clusterId, diskId } = replica;
  const damage = { clusterId, diskId, cause: "log_corrupted", lastResort: "", isOutdated: false };
  return send(node, { type: "node.damaged", damage });
}

const unformedOf = (replica: Replica | null) =>
  replica &&
  findUnformed({
    ...replica,
    hasEntries: replica.log === "entries",
    hasLostEntries: replica.log === "deleted",
  });

export const replyOf = ({ applicantReply, replica }: Node): InquiryReply =>
  applicantReply ?? (replica === null ? TIMEOUT : memberState(replica));

export const isSurveying = ({ awaits }: Node): boolean =>
  awaits === "survey" || awaits === "checkFounders";

/** Returns the event that completes the survey. Peers that have not replied time out. */
export function surveyEvent(node: Node): EnrollmentEvent {
  const survey = PEERS.map((peer, index) => ({ ...peer, reply: node.replies[index] ?? TIMEOUT }));
  if (node.awaits === "checkFounders") {
    return { type: "founders.checked", survey, unformed: unformedOf(node.replica) };
  }
  const context = { ...node.machine.context, survey };
  const listing = needsListing(context) ? (node.environment.listing ?? null) : null;
  const { checksum = 0 } = node.environment;
  const opened = { kind: "opened", path: `backup-${checksum}`, checksum } as const;
  const backup = needsBackup({ ...context, listing }) ? opened : context.backup;
  return { type: "survey.completed", survey, listing, backup };
}

/** Returns why the node waits after these replies, or null if it does something else. */
export function findWaitReason(node: Node): WaitReason | null {
  const { decision } = stepMachine(node, surveyEvent(node))[0].context;
  return decision?.kind === "wait" ? decision.reason : null;
}

export const withoutReplies = (node: Node): Node => ({ ...node, replies: NO_REPLIES });

/** Applies a step of Raft. Once a founder has entries, the rest of its check has no effect. */
export function withReplica(node: Node, replica: Replica | null): Node {
  if (replica?.log !== "entries") return { ...node, replica };
  const next = { ...node, replica, heldDataOf: replica.clusterId };
  return next.awaits === "checkFounders" ? send(next, surveyEvent(next)) : next;
}

/** A `--backup-to` with a backup of that cluster, which `--restore` does not name. */
export const listingOf = (cluster: string): Listing => ({
  kind: "found",
  location: "backups",
  cluster,
  overlapping: [],
  takenAt: "",
  alternatives: [],
  wasRestored: false,
  restores: "other",
});

function damageLog(node: Node, log: "corrupt" | "deleted"): Node | null {
  if (node.replica === null || node.replica.log === "corrupt") return null;
  const hasNothingToLose = node.replica.log === "empty" && !isRestored(node.replica);
  if (log === "deleted" && hasNothingToLose) return null;
  const lost = { log, committed: node.replica.founders, committedIndex: logIndex(0) };
  return boot({ ...node, replica: { ...node.replica, ...lost } });
}

/**
 * Failures and other changes from outside. Each returns null if it does not apply. A node restarts
 * at once, because being down looks the same to its peers as lost messages.
 */
export const FAULTS = {
  crashes: boot,
  "loses its disk": (node) => boot({ ...node, replica: null, heldDataOf: null }),
  "loses its log": (node) => damageLog(node, "deleted"),
  "finds its log corrupt": (node) => damageLog(node, "corrupt"),
  "gets a newer backup": (node) => {
    const { checksum } = node.environment;
    if (checksum === undefined) return null;
    return { ...node, environment: { ...node.environment, checksum: checksum + 1 } };
  },
  "stores a backup": (node) => {
    if (node.replica?.log !== "entries") return null;
    const listing = listingOf(node.replica.clusterId);
    return { ...node, environment: { ...node.environment, listing } };
  },
  "restarts with --cluster-id": (node) => {
    if (node.replica?.log !== "entries") return null;
    const pinnedCluster = node.replica.clusterId;
    return boot({ ...node, environment: { ...node.environment, pinnedCluster } });
  },
} satisfies Record<string, (node: Node) => Node | null>;

export type Fault = keyof typeof FAULTS;
