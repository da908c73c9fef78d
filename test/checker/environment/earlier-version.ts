/**
 * Emulates nodes of earlier releases. Those of 30e57bf send no level in the handshake, timestamp
 * entries by their wall clocks and propose nothing themselves. Those of 1af1e7d stop at level 5.
 * `invariants/earlier-version.ts` checks what they can understand.
 */
import type { Transport } from "../../../src/actors/links/transport";
import { COMMAND_OVERHEAD_BYTES, encodeEntry } from "../../../src/codec/entries";
import type { Hello } from "../../../src/model/messages";
import { type EntryDraft, type LogEntry, type NodeId, nodeId } from "../../../src/model/types";
import type { NodeRecipe, SimulatedNode } from "../../../src/simulation/node/node";
import { overriding } from "../../../src/simulation/runtime/overriding";
import type { LogStore } from "../../../src/store/ports";
import { inspect } from "../../support/inspect";

/** Longer than any simulation. */
const NEVER_MS = 1e9;

/** The highest level of 1af1e7d. */
export const THIRD_RELEASE_LEVEL = 5;
export type EarlierLevel = 0 | typeof THIRD_RELEASE_LEVEL;

const LEVEL_0_HELLO = { levelMax: 0, startId: null, checksForwardedAdminRequests: false };
const LEVEL_5_HELLO = { levelMax: THIRD_RELEASE_LEVEL };
const LEVEL_5_LIMITS = { proposedLevelMax: THIRD_RELEASE_LEVEL };

export class EarlierVersion {
  onUpgraded: (node: SimulatedNode) => void = () => {};
  /** Members that need an upgrade, because a cluster without writes raised its level. */
  readonly leftBehind = new Set<NodeId>();
  readonly #nodes = new Set<NodeId>();

  /** The first `founders` nodes are of this version. */
  constructor(
    founders: number,
    readonly level: EarlierLevel = 0,
  ) {
    for (let id = 1; id <= founders; id++) this.#nodes.add(nodeId(id));
  }

  readonly runsOn = ({ id }: Pick<SimulatedNode, "id">): boolean => this.#nodes.has(id);

  /** Whether the cluster may refuse this node until an operator upgrades it. */
  mustUpgrade(node: SimulatedNode): boolean {
    return this.runsOn(node) && this.leftBehind.has(node.id);
  }

  /** Upgrades a node at its next start. */
  upgrade(node: SimulatedNode): void {
    this.#nodes.delete(node.id);
    this.onUpgraded(node);
  }

  /** The recipe of a cluster in which some nodes are of this version. */
  recipe(recipe: Partial<NodeRecipe>): Partial<NodeRecipe> {
    const { wrapLog = (log) => log, wrapTransport = (transport) => transport } = recipe;
    const { limitsOf = () => ({}) } = recipe;
    if (this.level === THIRD_RELEASE_LEVEL) {
      return {
        ...recipe,
        limitsOf: (node) => ({ ...limitsOf(node), ...(this.runsOn(node) && LEVEL_5_LIMITS) }),
        wrapTransport: (transport, node) =>
          wrapTransport(this.runsOn(node) ? announcing(transport, LEVEL_5_HELLO) : transport, node),
      };
    }
    return {
      ...recipe,
      limitsOf: (node) =>
        this.runsOn(node)
          ? { historyCheckMs: NEVER_MS, levelCheckMs: NEVER_MS, proposedLevelMax: 0 }
          : limitsOf(node),
      wrapLog: (log, node) => wrapLog(this.runsOn(node) ? withWallClockTime(log, node) : log, node),
      wrapTransport: (transport, node) =>
        wrapTransport(this.runsOn(node) ? announcing(transport, LEVEL_0_HELLO) : transport, node),
    };
  }
}

const announcing = (transport: Transport, fields: Partial<Hello>): Transport => ({
  ...transport,
  start: (handlers) =>
    transport.start({
      ...handlers,
      hello: () => ({
        ...handlers.hello(),
        backupWriter: undefined,
        hasLostEntries: undefined,
        sharedFlags: undefined,
        wallMs: undefined,
        leaderPriority: undefined,
        readsHungDisk: undefined,
        readsStopNotice: undefined,
        readsReplaying: undefined,
        readsWatchProblems: undefined,
        readsMayRenew: undefined,
        readsLastBackup: undefined,
        ...fields,
      }),
    }),
});

/** Wraps a leader's log so that entries carry its wall-clock time, made monotonic. */
function withWallClockTime(log: LogStore, node: SimulatedNode): LogStore {
  const lastMs = (): number => {
    const { baseIndex, lastIndex } = log;
    if (lastIndex === baseIndex) return node.running?.projection.lastTimeMs ?? 0;
    return log.read(lastIndex, lastIndex, Number.POSITIVE_INFINITY)[0]?.timeMs ?? 0;
  };
  return overriding(log, {
    append(entries, options) {
      if (inspect(node)?.context.leadership) {
        const timeMs = Math.max(lastMs(), node.wallMs);
        // Modify in place, because the leader replicates these same objects.
        for (const entry of entries) {
          Object.assign(entry, encodeEntry(draftOf(entry), { ...entry, timeMs }));
        }
      }
      log.append(entries, options);
    },
  });
}

function draftOf({ configuration, kind, record }: LogEntry): EntryDraft {
  if (kind === "command") return { kind, command: record.subarray(COMMAND_OVERHEAD_BYTES) };
  return configuration === null ? { kind: "noop" } : { kind: "configuration", configuration };
}
