/**
 * Recovers from permanent loss of quorum by making one surviving node the only voter. This is
 * outside Raft's guarantees: writes that only the lost nodes acknowledged are lost. The lost nodes
 * may also continue their own history, so the survivor gets a new cluster ID.
 */
import { withNodeNames } from "../../actors/members/node-names";
import { AssertionError, assert } from "../../base/assert";
import { MalformedError } from "../../codec/byte-reader";
import type { StoredCommand } from "../../codec/commands";
import { decodeStoredEntryCommand, encodeEntry } from "../../codec/entries";
import { REMOVED_MAX } from "../../machines/raft/change-members";
import { currentClusterId, isProvisional, recoveredId } from "../../model/cluster-id";
import { type FatalError, StartupError } from "../../model/errors";
import { RECOVERED_ID_LEVEL } from "../../model/levels";
import {
  type Address,
  type ClusterId,
  type Configuration,
  indexPlus,
  type LogEntry,
  type LogIndex,
  membersOf,
  type NodeId,
  type Term,
  term,
} from "../../model/types";
import {
  readCorruptionMarker,
  removeCorruptionMarker,
} from "../../store/directory/corruption-marker";
import { clearRollbackMark } from "../../store/directory/damage-records";
import { readIdentity, writeIdentity } from "../../store/directory/identity";
import { type OpenedStore, openStore } from "../../store/directory/open-store";
import type { FileSystem, Identity, Recovered } from "../../store/ports";
import type { RecoverCommand } from "../config/flags";
import { checkLiveMembers, type Probe, tcpProbe } from "./live-members";

/** The planned recovery of a stopped node. */
export interface Recovery {
  /** The new cluster ID, or null if the recovery keeps it. */
  readonly clusterId: ClusterId | null;
  readonly configuration: Configuration;
  readonly index: LogIndex;
  readonly term: Term;
  /** Warnings that block the recovery unless it is forced. */
  readonly warnings: readonly string[];
  /** Lines that describe the recovery and its risks. */
  readonly summary: readonly string[];
}

export interface RecoveryDependencies {
  /** The wall time in ms since the epoch. */
  readonly wallMs: number;
  /** At least 12 random hex digits for the new cluster ID. */
  readonly randomHex: string;
  /** Queries another member. Defaults to its peer port. */
  readonly probe?: Probe;
  /** Prints a line for the operator. */
  print(line: string): void;
  /** Called at most once, on a fatal storage error. */
  onFatal(error: FatalError): void;
}

/**
 * Prints the recovery plan, and applies it if it is confirmed and either has no warnings or is
 * forced. Returns whether it was applied. Throws the errors of `openStore`.
 */
export async function recover(
  directory: FileSystem,
  command: RecoverCommand,
  {
    onFatal,
    print,
    probe = tcpProbe(command.peerCertificate),
    randomHex,
    wallMs,
  }: RecoveryDependencies,
): Promise<boolean> {
  const { isConfirmed, isForced, peerAddress } = command;
  const marker = readCorruptionMarker(directory);
  let onDurable = () => {};
  const opened = openStore(directory, {
    keepsCorruptState: true,
    nodeId: command.nodeId ?? readIdentity(directory).nodeId,
    clusterId: null,
    founders: null,
    generateDiskId: () => {
      throw new AssertionError("a node that survived has its disk id");
    },
    onDurable: () => onDurable(),
    onFatal,
  });
  const close = (done: () => void) => opened.store.close(done);
  const recovery = planRecovery(opened, peerAddress, randomHex);
  const allWarnings = [...recovery.warnings];
  if (marker !== null) allWarnings.push(`${marker.reason}: recover from another surviving node`);
  const { identity, recovered } = opened;
  const configuration = latestConfiguration(identity, recovered);
  const [voter] = recovery.configuration.voters;
  assert(voter !== undefined, "a recovery leaves one voter");
  // The node's certificate may be valid only for its former address.
  const self = membersOf(configuration).find(({ id }) => id === voter.id) ?? voter;
  const survivor = { self, configuration, clusterId: identity.clusterId };
  const liveWarning = await checkLiveMembers(survivor, probe);
  if (liveWarning !== null) allWarnings.push(liveWarning);
  for (const line of recovery.summary) print(withNodeNames(line, configuration));
  for (const warning of allWarnings) print(`warning: ${warning}`);
  if (!isConfirmed || (allWarnings.length > 0 && !isForced)) {
    await new Promise<void>(close);
    print(
      `nothing was changed; add ${allWarnings.length > 0 ? "--yes --force" : "--yes"} to recover`,
    );
    return false;
  }
  // This must come first, or the next start would discard the recovered data.
  removeCorruptionMarker(directory);
  clearRollbackMark(directory);
  const whenDurable = (then: () => void) => {
    onDurable = then;
  };
  await new Promise<void>((done) =>
    applyRecovery(recovery, opened, { directory, wallMs, whenDurable, done }),
  );
  if (recovery.clusterId !== null) print(`the cluster ID is now ${recovery.clusterId}`);
  print("done: start the node as usual, then add new members");
  return true;
}

/**
 * Plans a configuration entry with the survivor as the only voter, at the end of its log and in a
 * new term. `moved` is its new peer address, if any. Throws `bad_flag` if the address is unknown.
 */
export function planRecovery(
  opened: OpenedStore,
  moved: Address | null,
  randomHex: string,
): Recovery {
  const { identity, recovered } = opened;
  const { clusterId, level } = findFinalState(opened);
  // An unfinished restore draws a new ID by itself.
  const keepsId = level < RECOVERED_ID_LEVEL || isProvisional(clusterId);
  const { diskId, nodeId: id } = identity;
  const before = latestConfiguration(identity, recovered);
  const own = membersOf(before).find((member) => member.id === id);
  const peerAddress = moved ?? own?.peerAddress ?? identity.configured ?? identity.listen;
  if (peerAddress === null) {
    const what = `the peer address of node ${id} is unknown: set it with --peer host:port`;
    throw new StartupError("bad_flag", what);
  }
  const lost = membersOf(before).filter((member) => member.id !== id);
  const tombstones = lost.map((member) => ({ id: member.id, diskId: member.diskId }));
  const earlier = before.removed.filter((member) => member.id !== id);
  const last = findLastEntry(recovered);
  const recovery = {
    clusterId: keepsId ? null : recoveredId(clusterId, randomHex),
    configuration: {
      voters: [{ id, peerAddress, diskId, ...(own?.name !== undefined && { name: own.name }) }],
      learners: [],
      removed: [...earlier, ...tombstones].slice(-REMOVED_MAX),
    },
    index: indexPlus(last.index, 1),
    // An entry may have reached the disk before its term did.
    term: term(Math.max(recovered.hardState.term, last.term) + 1),
  };
  const ids = lost.map((member) => member.id);
  return {
    ...recovery,
    warnings: findWarnings(recovered, id, before),
    summary: [
      ...describeRecovery(recovery, { identity: { ...identity, clusterId }, recovered, lost: ids }),
      ...describeClusterId(level),
    ],
  };
}

/**
 * Applies the recovery durably, closes the store and calls `done`. The ID changes before the
 * membership, so the survivor never leads under the old ID. After a crash in between, it has no
 * quorum until the recovery is repeated.
 */
export function applyRecovery(
  recovery: Recovery,
  { identity, recovered, store }: OpenedStore,
  {
    directory,
    done,
    wallMs,
    whenDurable,
  }: {
    readonly directory: FileSystem;
    readonly wallMs: number;
    /** Calls back once the appended entry is durable. */
    readonly whenDurable: (then: () => void) => void;
    readonly done: () => void;
  },
): void {
  const { clusterId, configuration, index, term } = recovery;
  if (clusterId !== null) writeIdentity(directory, { ...identity, clusterId });
  // Log time advances only while there is a leader.
  const timeMs = lastTimeMs(recovered, store) || wallMs;
  const entry = encodeEntry({ kind: "configuration", configuration }, { index, term, timeMs });
  // The term is persisted first, because the log must never hold an entry of a later term.
  store.persistHardState({ term, votedFor: null }, () => {
    whenDurable(() => {
      // No other node remains to restore the entries that this node has lost.
      store.clearLostEntries();
      store.close(done);
    });
    store.append([entry], { generation: 0, commitIndex: recovered.commitIndex });
  });
}

/** Returns the cluster ID and the level that the node has once it has applied its whole log. */
function findFinalState({ identity, projection, recovered, store }: OpenedStore) {
  let { clusterId, level } = projection;
  for (const { index } of recovered.entries) {
    if (index <= projection.appliedIndex) continue;
    const [entry] = store.read(index, index, Number.POSITIVE_INFINITY);
    const command = entry === undefined ? null : readCommand(entry);
    const isRestoring = clusterId !== null && isProvisional(clusterId);
    if (command?.op === "finishRestore" && isRestoring) clusterId = command.clusterId;
    if (command?.op === "raiseLevel") level = Math.max(level, command.level);
    if (level >= RECOVERED_ID_LEVEL && !isRestoring) break;
  }
  return { clusterId: currentClusterId(identity.clusterId, clusterId), level };
}

/** A command that this release cannot decode does not prevent a recovery. */
function readCommand(entry: LogEntry): StoredCommand | null {
  try {
    return entry.kind === "command" ? decodeStoredEntryCommand(entry) : null;
  } catch (error) {
    if (error instanceof MalformedError) return null;
    throw error;
  }
}

const describeClusterId = (level: number): readonly string[] => [
  level >= RECOVERED_ID_LEVEL
    ? "the cluster gets a new ID, which running clients report once as wrong_cluster"
    : `warning: below command level ${RECOVERED_ID_LEVEL}, the cluster keeps its ID, so clients ` +
      "cannot distinguish it from a second cluster of the lost nodes",
];

/** Returns the latest configuration in the log, committed or not (Raft §6). */
function latestConfiguration(
  { founders }: Identity,
  { entries, snapshot }: Recovered,
): Configuration {
  const latest = entries.findLast(({ configuration }) => configuration !== null)?.configuration;
  return latest ?? snapshot?.configuration.configuration ?? founders;
}

const findLastEntry = ({ base, entries }: Recovered) => entries.at(-1) ?? base;

function lastTimeMs({ entries, snapshot }: Recovered, store: OpenedStore["store"]): number {
  const last = entries.at(-1);
  if (last === undefined) return snapshot?.timeMs ?? 0;
  const [entry] = store.read(last.index, last.index, Number.POSITIVE_INFINITY);
  assert(entry !== undefined, "the last entry can be read");
  return entry.timeMs;
}

function findWarnings(recovered: Recovered, id: NodeId, before: Configuration): readonly string[] {
  const allWarnings: string[] = [];
  if (recovered.lostUpTo !== null) {
    const { index } = findLastEntry(recovered);
    allWarnings.push(
      `its log ends with entry ${index}, but it acknowledged entries up to ` +
        `${recovered.lostUpTo}, which are missing here: another survivor may have them`,
    );
  }
  if (before.removed.some((member) => member.id === id)) {
    allWarnings.push(
      `its own log says that node ${id} was removed: another survivor may be more up to date`,
    );
  } else if (!membersOf(before).some((member) => member.id === id)) {
    allWarnings.push(
      `its own log does not list node ${id}: it has little or none of the cluster's data`,
    );
  }
  return allWarnings;
}

/** Describes the recovery and its risks for the operator. */
function describeRecovery(
  { configuration, index, term }: Pick<Recovery, "configuration" | "index" | "term">,
  about: {
    readonly identity: Identity;
    readonly recovered: Recovered;
    readonly lost: readonly NodeId[];
  },
): readonly string[] {
  const { identity, lost, recovered } = about;
  const last = findLastEntry(recovered);
  const committed = Math.max(recovered.commitIndex, recovered.snapshot?.info.lastIndex ?? 0);
  const lostIds = lost.length === 0 ? "no nodes" : nodes(lost);
  const [voter] = configuration.voters;
  return [
    `node ${identity.nodeId} of cluster ${identity.clusterId}: its log ends with entry ` +
      `${last.index} of term ${last.term}, known to be committed up to entry ${committed}`,
    `recovery appends entry ${index} (term ${term}), which makes node ${identity.nodeId} at ` +
      `${voter?.peerAddress} the only voter and permanently removes ${lostIds}`,
    ...(committed < last.index
      ? [
          `warning: writes from entry ${committed + 1} onward may never have been ` +
            "acknowledged, but will become permanent",
        ]
      : []),
    ...(lost.length > 0
      ? [
          `warning: writes that ${lostIds} acknowledged but this node never received are lost`,
          `warning: never start ${lostIds} again with the old data: this cluster rejects them as ` +
            "removed, and they could form a second cluster",
          "warning: the same applies to nodes that were added while this node was down",
        ]
      : []),
  ];
}

const nodes = (ids: readonly NodeId[]): string =>
  ids.length === 1 ? `node ${ids[0]}` : `nodes ${ids.slice(0, -1).join(", ")} and ${ids.at(-1)}`;
