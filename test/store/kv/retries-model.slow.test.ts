/**
 * Retries against the simulator's model, in random logs with everything that discards data:
 * eviction by age and for the quota, idle sessions, compactions and reloads from a snapshot.
 */
import { expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { LEVEL_MAX } from "../../../src/model/levels";
import { sessionId } from "../../../src/model/session";
import { deleteTxn, IF_PRESENT, setTxn, unlessRevision } from "../../../src/model/single-key";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { Translation, transact } from "../../checker/actions/transact";
import { canonicalResult } from "../../checker/models/kv-model";
import { LogOrder } from "../../checker/models/log-order";
import { buildTxnResult } from "../../support/projection-reads";
import { seededRandom } from "../../support/seeded-random";
import { snapshotOf, sourceOf } from "../snapshots/snapshot-rig";
import { AppliedLog, text } from "./applied-log";

const KEYS = ["key", "key-1", "key-2"];
const NONCE = "AAAAAAAAAAA";
const LIMITS = {
  ageMsMin: 300,
  newerKeysMin: 6,
  evictionsPerEntryMax: 2,
  sessions: { idleMsMin: 400, newerUsesMin: 3, sessionsMax: 3 },
};
const ROUNDS = 12;
const STEPS = 150;
/** How many of the latest writes have their results rebuilt after each step. */
const REBUILT_WRITES = 12;

/** A store and its model, which apply one log. */
class ModelledStore {
  kv = new KvProjection(LIMITS);
  readonly order = new LogOrder(LIMITS, (detail) => {
    throw new Error(detail);
  });
  readonly model = this.order.model;
  readonly log = new AppliedLog({ apply: (entry) => this.#apply(entry) });

  /** Continues with the state that a snapshot holds. */
  reload() {
    const file = sourceOf(snapshotOf(this.kv).bytes);
    const makeProjection = () => new KvProjection(LIMITS);
    this.kv = loadSnapshot({ file, expected: {}, makeProjection }).state;
    this.#checkRetained();
  }

  /** A rebuilt result is the original one while its history is retained, and then has no data. */
  checkRebuilt({ command, result }) {
    if (result.kind !== "txn") return;
    const rebuilt = buildTxnResult(this.kv, command, result);
    if (!command.isSingleKey) {
      this.order.onResults(result, rebuilt.results, this.kv.appliedIndex);
    } else if (!rebuilt.succeeded) {
      const { modRevision } = this.model.versionAt(command.success[0].key, result.index);
      const isRetained = result.revision >= this.model.present.compacted;
      expect(rebuilt.modRevision).toBe(isRetained ? modRevision : undefined);
    }
  }

  #apply(entry) {
    const result = this.kv.apply(entry);
    this.model.apply(entry);
    expect(result === null ? "" : canonicalResult(result)).toBe(
      this.model.expected(entry.index).answer,
    );
    this.#checkRetained();
    return result;
  }

  #checkRetained() {
    const { cachedResults, sessions } = this.kv.openRead().state;
    const idempotencyKeys = [...cachedResults.view()].map(({ key }) => key);
    expect({ idempotencyKeys, sessions: sessions.size }).toEqual(this.model.retained);
  }
}

/** Selects a revision: 0 is the oldest retained, and 1 the current one. */
function revisionAt({ model }, part) {
  const { compacted, revision } = model.present;
  return compacted + Math.round(part * (revision - compacted));
}

function drawTxn(random, store, id) {
  const lastRevision = (name) => store.kv.get(textToKey(name))?.modRevision ?? 0;
  if (random.chance(0.3)) {
    const key = random.pick(KEYS);
    const when = random.pick([IF_PRESENT, unlessRevision(lastRevision(key))]);
    return random.chance(0.7) ? setTxn(key, text(`v${id}`), when) : deleteTxn(key, when);
  }
  const { txn } = transact.draw(random, { id, setup: { keys: KEYS, nodes: 1 } });
  const past = { revisionAt: (part) => revisionAt(store, part) };
  return new Translation({ clients: { lastRevision }, past }, id).txn(txn);
}

function playRound(random, seen) {
  const store = new ModelledStore();
  const { log } = store;
  const apply = (op, fields = {}) => log.command({ op, idempotencyKey: null, ...fields });
  const sessions = [];
  const writes = [];
  const write = (command) => {
    const result = log.command(command);
    writes.push({ command, result });
    if (result.index < log.lastIndex) seen.add("a cached result");
    if (result.reason === "sessionExpired") seen.add("an expired session");
  };
  const writeNew = (idempotencyKey, id) =>
    write({ op: "txn", idempotencyKey, ...drawTxn(random, store, id) });
  const steps = [
    (id) => writeNew(`retry-${id}`, id),
    (id) => writeNew(`retry-${id}`, id),
    (id) => writeNew(`retry-${id}`, id),
    (id) => writeNew(`${random.pick(sessions.slice(-3))}.${random.whole(0, 1)}.${id}`, id),
    () => write(random.pick(writes.slice(-REBUILT_WRITES)).command),
    () => write(random.pick(writes).command),
    () => sessions.push(sessionId(apply("openSession", { nonce: NONCE }).index, NONCE)),
    () => apply("compact", { revision: revisionAt(store, random.pick([0.3, 0.8, 1])) }),
    () => (random.chance(0.5) ? apply("evictResults") : log.noop()),
    () => random.chance(0.5) && store.reload(),
  ];
  apply("raiseLevel", { level: LEVEL_MAX });
  sessions.push(sessionId(apply("openSession", { nonce: NONCE }).index, NONCE));
  writeNew("first", 0);
  for (let id = 1; id <= STEPS; id++) {
    // Round steps often put a result exactly at its age limit.
    log.timeMs += random.pick([0, 0, 0, 1, 20, 20, 100]);
    random.pick(steps)(id);
    for (const earlier of writes.slice(-REBUILT_WRITES)) store.checkRebuilt(earlier);
  }
}

test("retains results as long as promised, and rebuilds none from compacted history", () => {
  const random = new Seeded(`${seededRandom("retries").seed}`);
  const seen = new Set();
  for (let round = 0; round < ROUNDS; round++) playRound(random.fork(`${round}`), seen);
  expect([...seen].sort()).toEqual(["a cached result", "an expired session"]);
});
