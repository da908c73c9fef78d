/** Damages the directories of simulated histories. `BALSA_SALVAGE_CASES` sets how often. */
import { expect, test } from "bun:test";
import { textToKey } from "../../../src/model/key";
import { Survivor } from "../../../src/store/directory/survivor";
import { findSnapshots } from "../../../src/store/snapshots/snapshot-file";
import { seededRandom } from "../../support/seeded-random";
import { salvageNow } from "./copied-files";
import { damageFile } from "./disk-damage";
import { chainOf, idOf, KEYS, runHistory } from "./histories";

const CASES = Number(process.env.BALSA_SALVAGE_CASES ?? 120);
const CASES_PER_HISTORY = 10;
const random = seededRandom("salvage");
const { below, pick, seed } = random;

/** The last committed entry that unchanged snapshots and records, wherever they are, lead to. */
function reachableIndex(history, directories) {
  let index = 0;
  for (const [position, directory] of directories.entries()) {
    for (const name of directory.named("snapshot").filter((one) => one.endsWith(".balsa"))) {
      const isIntact = directory
        .readable(name)
        .equals(history.directories[position].files.get(name));
      if (isIntact) index = Math.max(index, Number(name.split("-")[1]));
    }
  }
  const logs = directories.flatMap((one) => one.named("log").map((name) => one.readable(name)));
  const isStored = (entry) => entry !== undefined && logs.some((log) => log.includes(entry.bytes));
  while (isStored(history.committed[index + 1])) index++;
  return index;
}

const chainTo = (history, state) =>
  chainOf(history.entries.get(idOf(state.appliedIndex, state.appliedTerm)));

const countCommitted = (history, state) =>
  chainTo(history, state).filter((entry) => history.committed[entry.index] === entry).length;

function expectStateOfHistory(history, state, label) {
  const writes = chainTo(history, state).filter(({ key }) => key !== undefined);
  const expected = KEYS.map((key) => {
    const own = writes.filter((write) => write.key === key);
    return [own.at(-1)?.value, own.length];
  });
  const items = KEYS.map((key) => state.get(textToKey(key)));
  expect(
    items.map((item) => [item?.value.text, item?.version ?? 0]),
    label,
  ).toEqual(expected);
  expect(state.revision, label).toBe(writes.length);
}

/** Returns what `recover --force` would start from, or null if it fails. */
function readSurvivor(directory) {
  try {
    return new Survivor(directory);
  } catch {
    return null;
  }
}

const fingerprint = (directories) =>
  directories.flatMap(({ files }) => [...files].map(([name, bytes]) => [name, Bun.hash(bytes)]));

/** Destroys a sector before the newest snapshot's last entry, and two after it in the same file. */
function damageAroundSnapshot(history, directory) {
  const last = history.committed[findSnapshots(directory)[0]?.lastIndex]?.bytes;
  const name = last && directory.named("log").find((one) => directory.readable(one).includes(last));
  if (!name) return damageFile(directory, random);
  const bytes = directory.files.get(name);
  const middle = directory.readable(name).indexOf(last);
  const after = () => middle + below(bytes.length - middle);
  const starts = [below(middle), after(), after()].map((offset) => offset - (offset % 512));
  for (const start of starts) bytes.fill(pick([0, below(256)]), start, start + 512);
  return `sectors at ${starts} of ${directory.describe(name)}`;
}

function runCase(history, historySeed) {
  const directories = history.directories.map((directory) => directory.clone());
  const first = below(directories.length);
  const rotated = [...directories.slice(first), ...directories.slice(0, first)];
  const victims = rotated.slice(0, pick([1, 2, Infinity, Infinity]));
  const damageSome = (one) => Array.from({ length: 1 + below(3) }, () => damageFile(one, random));
  const done =
    below(4) === 0
      ? rotated.map((one) => damageAroundSnapshot(history, one))
      : victims.flatMap(damageSome);
  const label = `history ${historySeed}: ${done.join(", ")}`;
  const before = fingerprint(directories);
  const result = salvageNow(directories);
  expect(fingerprint(directories)).toEqual(before);
  expectStateOfHistory(history, result.state, label);
  // Alone, a directory has no help in finding out which of its entries were replaced.
  expectStateOfHistory(history, salvageNow([victims[0]]).state, label);
  const survivors = directories.map(readSurvivor);
  for (const [position, survivor] of survivors.entries()) {
    if (survivor === null || survivor.mayVote) continue;
    const files = result.damage.map(({ file }) => file).join();
    expect(files, label).toContain(directories[position].describe(""));
  }
  const kept = countCommitted(history, result.state);
  return {
    label,
    isComplete: kept >= reachableIndex(history, directories),
    isWorse: survivors.some((one) => one !== null && countCommitted(history, one.state) > kept),
  };
}

test("every result is a state of the history, and stops are no damage", async () => {
  const outcomes = [];
  for (let number = 0; number < CASES / CASES_PER_HISTORY; number++) {
    const historySeed = seed * 100_000 + number;
    const history = await runHistory(historySeed);
    const label = `history ${historySeed} after ${history.stop}`;
    const intact = salvageNow(history.directories);
    expect(intact, label).toMatchObject({ damage: [], warnings: [], lostEntries: 0 });
    expectStateOfHistory(history, intact.state, label);
    expect(countCommitted(history, intact.state), label).toBe(history.committed.length - 1);
    for (let left = CASES_PER_HISTORY; left > 0; left--)
      outcomes.push(runCase(history, historySeed));
  }
  const incomplete = outcomes.filter(({ isComplete }) => !isComplete);
  if (process.env.BALSA_SALVAGE_CASES) {
    for (const { label } of incomplete) console.log(`incomplete: ${label}`);
    console.log(`${CASES - incomplete.length} of ${CASES} rescues are complete`);
  }
  expect(outcomes.filter(({ isWorse }) => isWorse)).toEqual([]);
  expect(incomplete.length / CASES).toBeLessThan(0.05);
}, 1_800_000);
