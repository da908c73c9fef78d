import type {
  Backup,
  ChangesOptions,
  ClusterStatus,
  ListAnswer,
  ListOptions,
  LogPage,
  Members,
  Metric,
  NodeHandle,
  NodeVitals,
  ReadContext,
  ReadOptions,
  TxnAnswer,
  TxnOptions,
} from "../../src/actors/node-handle";
import type { Command, CommandResult, KeyCommand } from "../../src/model/command";
import { compacted, notEnabled, overloaded } from "../../src/model/errors";
import { isWriting, type KeySpan, type SpanPart, type Txn } from "../../src/model/txn";
import {
  type AccountId,
  clusterId,
  foundedBy,
  type Key,
  type KeyValue,
  type LogIndex,
  logIndex,
  type MembershipChange,
  type NodeId,
  nodeId,
  type Revision,
  type SnapshotInfo,
  term,
} from "../../src/model/types";
import { HISTORY_LEVEL } from "../../src/store/kv/kv-state";
import { MapCoordination } from "./map-coordination";
import { MapMembers } from "./map-members";

const compareBytes = (a: string, b: string) => (a < b ? -1 : Number(a > b));
const sizeOf = ({ key, value }: KeyValue) =>
  key.length + (value.kind === "bytes" ? value.bytes.length : JSON.stringify(value).length);

export class MapNode extends MapCoordination implements NodeHandle {
  peerSessionKeys: (string | null)[] = [];
  /** What was asked of the node, in order. */
  readonly proposed: { readonly command: Command; readonly timeoutMs: number }[] = [];
  readonly reads: ReadOptions[] = [];
  readonly membership = new MapMembers();
  leaving = false;
  stopping = false;
  admitsWrites = true;
  /** The timeouts of the writes that had to wait for room. */
  readonly waited: number[] = [];
  /** How each of them ends; in vain, unless a test would have it otherwise. */
  room: () => Promise<void> = () => Promise.reject(overloaded("no room"));
  /** The large writes that asked for memory, and how long each has to wait for it. */
  readonly large: { readonly bytes: number; readonly timeoutMs: number }[] = [];
  memory: () => Promise<void> = () => Promise.resolve();
  notReady: string | null = null;
  electionTimeoutMs = 500;
  stalenessMs: number | null = 7;
  compactedUpTo = 0;
  leaderKnown = true;
  cluster = "c0ffee";
  announced: readonly string[] = ["127.0.0.1:8081", "kv.example:8082"];
  samples: readonly Metric[] = [];
  backupPieces: Iterable<Uint8Array> = [];
  /** What a backup waits for before it begins. */
  backupBegins: () => Promise<void> = () => Promise.resolve();
  /** Whether the answers of reads are large: then they are to be released. */
  isLarge = false;
  /** How often a backup or a large answer was let go. */
  released = 0;
  private readonly release = () => {
    this.released++;
  };

  vitals(): NodeVitals {
    return {
      id: nodeId(1),
      clusterId: clusterId(this.cluster),
      leaderId: this.leaderKnown ? nodeId(2) : null,
      term: term(this.leaderKnown ? 3 : 0),
      revision: this.projection.revision,
    };
  }

  holdings() {
    const { byteLength: liveBytes, historyBytes } = this.projection;
    return { liveBytes, historyBytes, hasDiskRoom: true };
  }

  contentHash(): string {
    return this.projection.contentHash;
  }

  async propose(
    command: KeyCommand,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    this.proposed.push({ command, timeoutMs });
    if (this.fault !== null) throw this.fault;
    return this.apply(command, account);
  }

  async transact(txn: Txn, options: TxnOptions): Promise<TxnAnswer> {
    const { account, answerBytesMax, idempotencyKey, timeoutMs } = options;
    const command = { op: "txn", idempotencyKey, ...txn } as const;
    this.proposed.push({ command, timeoutMs });
    if (this.fault !== null) throw this.fault;
    if (!this.hasHistory) throw notEnabled("this needs a later version of Balsa on node 2");
    const result = isWriting(txn) ? this.apply(command, account) : this.projection.read(txn);
    return {
      result,
      release: isWriting(txn) ? undefined : this.context().release,
      results:
        result.kind === "txn" ? this.projection.resultsOf(txn, result, answerBytesMax) : null,
    };
  }

  async compactHistory(at: Revision): Promise<CommandResult> {
    if (this.fault !== null) throw this.fault;
    this.assertKept(at, { outcome: "not_applied" });
    return this.apply({ op: "compact", idempotencyKey: null, revision: at });
  }

  async changesOf(key: Key, options: ChangesOptions) {
    this.reads.push(options);
    if (this.fault !== null) throw this.fault;
    return { ...this.context(), ...this.projection.changesOf(key, options) };
  }

  awaitAdmission(timeoutMs: number): Promise<void> {
    this.waited.push(timeoutMs);
    return this.room();
  }

  async awaitMemory(bytes: number, timeoutMs: number): Promise<() => void> {
    this.large.push({ bytes, timeoutMs });
    await this.memory();
    return this.release;
  }

  async get(key: string, options: ReadOptions) {
    this.reads.push(options);
    if (this.fault !== null) throw this.fault;
    if (options.revision === undefined) {
      return { ...this.context(), item: this.items.get(key) ?? null };
    }
    this.assertKept(options.revision);
    const item = this.projection.get(key as Key, options.revision) ?? null;
    return { ...this.context(options.revision), item };
  }

  async within(span: KeySpan, options: ReadOptions & SpanPart) {
    this.reads.push(options);
    if (this.fault !== null) throw this.fault;
    if (options.revision !== undefined) this.assertKept(options.revision);
    return { ...this.context(options.revision), ...this.projection.within(span, options) };
  }

  async list(options: ListOptions): Promise<ListAnswer> {
    this.reads.push(options);
    if (this.fault !== null) throw this.fault;
    const { prefix, after, limit, bytesMax, revision: at } = options;
    if (at !== undefined) {
      this.assertKept(at);
      // What a test has put into `items` by itself has no history.
      if (at < this.projection.revision) {
        return { ...this.context(at), ...this.projection.list(options) };
      }
    }
    const matching = [...this.items.values()]
      .filter(
        ({ key }) => key.startsWith(prefix) && (after === null || compareBytes(key, after) > 0),
      )
      .sort((a, b) => compareBytes(a.key, b.key));
    const page: KeyValue[] = [];
    let bytes = 0;
    for (const item of matching.slice(0, limit)) {
      bytes += sizeOf(item);
      if (page.length > 0 && bytes > bytesMax) break;
      page.push(item);
    }
    return { ...this.context(), items: page, more: page.length < matching.length };
  }

  log(wanted: LogIndex | null, limit: number): LogPage {
    const from = wanted ?? logIndex(this.compactedUpTo + 1);
    if (from <= this.compactedUpTo) throw compacted(`entries up to ${this.compactedUpTo} are gone`);
    const entries = this.entries.filter(({ index }) => index >= from).slice(0, limit);
    const outcomes = entries.map(({ index }) => this.outcomes.at(index));
    return { from, entries, outcomes, commitIndex: logIndex(this.entries.length) };
  }

  async takeSnapshot(): Promise<SnapshotInfo> {
    if (this.fault !== null) throw this.fault;
    return { lastIndex: logIndex(8), lastTerm: term(3), byteLength: 1234, checksum: 5 };
  }

  async backup(): Promise<Backup> {
    if (this.fault !== null) throw this.fault;
    await this.backupBegins();
    const pieces = this.backupPieces[Symbol.iterator]();
    const { release } = this;
    return { revision: this.projection.revision, lastIndex: logIndex(8), pieces, release };
  }

  async members(timeoutMs: number): Promise<Members> {
    return this.membership.view(this.leaderKnown, timeoutMs);
  }

  async changeMembers(change: MembershipChange, timeoutMs: number) {
    if (this.fault !== null) throw this.fault;
    return this.membership.change(change, timeoutMs);
  }

  async memberSettled(id: NodeId, timeoutMs: number): Promise<boolean> {
    return this.membership.settled(id, timeoutMs);
  }

  async transferLeadership(to: NodeId | null): Promise<NodeId> {
    if (this.fault !== null) throw this.fault;
    return this.membership.successor(to);
  }

  async status(): Promise<ClusterStatus> {
    const heard = { healthy: true, voter: true, term: term(3), lastContactMs: 0 };
    const indexes = {
      commitIndex: logIndex(9),
      appliedIndex: logIndex(8),
      lastLogIndex: logIndex(10),
      snapshotIndex: null,
      installing: null,
    };
    return {
      clusterId: clusterId(this.cluster),
      term: term(3),
      leaderId: this.leaderKnown ? nodeId(2) : null,
      quorum: { voters: 2, needed: 2, reachable: 1 },
      level: this.hasHistory ? HISTORY_LEVEL : 0,
      levelHeldBackBy: this.hasHistory ? [] : [nodeId(2)],
      nodes: [
        {
          id: nodeId(1),
          apiAddress: "127.0.0.1:8081",
          peerAddress: "127.0.0.1:9081",
          role: "Follower",
          ...heard,
          ...indexes,
        },
        {
          id: nodeId(2),
          apiAddress: null,
          peerAddress: "127.0.0.1:9082",
          role: null,
          healthy: false,
          voter: true,
          term: null,
          commitIndex: null,
          appliedIndex: null,
          lastLogIndex: null,
          snapshotIndex: null,
          installing: null,
          lastContactMs: null,
        },
      ],
    };
  }

  unreadiness = () => this.notReady;
  metrics = () => this.samples;
  announcedApiAddresses = () => this.announced;

  /** Appends an entry that no client asked for. */
  appendEntry(kind: "noop" | "configuration"): void {
    const draft = kind === "noop" ? { kind } : { kind, configuration: foundedBy([]) };
    this.append(draft);
  }

  private context(at = this.projection.revision): ReadContext {
    const release = this.isLarge ? this.release : undefined;
    return { revision: at, stalenessMs: this.stalenessMs, release };
  }
}
