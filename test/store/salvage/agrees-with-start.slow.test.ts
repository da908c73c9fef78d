/** Gives the same directories to a start and to salvage. `BALSA_SALVAGE_CASES` sets how many. */
import { expect, test } from "bun:test";
import { readIdentity } from "../../../src/store/directory/identity";
import { findSnapshots } from "../../../src/store/snapshots/snapshot-file";
import { seededRandom } from "../../support/seeded-random";
import { salvageNow } from "./copied-files";
import { runHistory } from "./histories";
import { afterMishaps, start } from "./mishaps";

const CASES = Number(process.env.BALSA_SALVAGE_CASES ?? 300);
const CASES_PER_HISTORY = 50;
const random = seededRandom("start and salvage");

function outcomeOf({ recovered, refusal }) {
  if (refusal !== null) return "refuses";
  if (recovered.lostUpTo !== null) return "has lost entries";
  return recovered.skipped !== null || recovered.damagedSnapshots.length > 0 ? "warns" : "is clean";
}

function findDamage(directory) {
  try {
    return salvageNow([directory]).damage;
  } catch (error) {
    if (!error.message.includes("different histories")) throw error;
    return [{ file: "", problem: error.message }];
  }
}

/** Salvage also verifies the older snapshot, and the files that a start sets aside. */
function listUnusedDamage(directory, intact, { disk }) {
  const olderSnapshots = findSnapshots(directory)
    .slice(1)
    .map(({ name }) => name);
  const setAside = directory.named("log-").filter((name) => disk.has(`original-${name}`));
  return [...olderSnapshots, ...setAside]
    .filter(
      (name) => intact.exists(name) && !directory.readable(name).equals(intact.readable(name)),
    )
    .map((name) => directory.describe(name));
}

test("salvage reports a directory exactly if a start finds damage or a loss in it", async () => {
  const counts = { refuses: 0, "has lost entries": 0, warns: 0, "is clean": 0 };
  const disagreements = [];
  for (let number = 0; number < CASES / CASES_PER_HISTORY; number++) {
    const historySeed = random.seed * 100_000 + number;
    const { directories } = await runHistory(historySeed);
    for (let left = CASES_PER_HISTORY; left > 0; left--) {
      const intact = random.pick(directories.filter((one) => one.named("log-").length > 0));
      const { nodeId } = readIdentity(intact);
      const { description, directory } = afterMishaps(intact, random, nodeId);
      const started = start(directory, nodeId);
      const outcome = outcomeOf(started);
      counts[outcome]++;
      const unused = outcome === "is clean" ? listUnusedDamage(directory, intact, started) : [];
      const damage = findDamage(directory).filter(({ file }) => !unused.includes(file));
      if ((damage.length === 0) !== (outcome === "is clean"))
        disagreements.push({ historySeed, description, outcome, damage });
    }
  }
  if (process.env.BALSA_SALVAGE_CASES) console.log(counts);
  expect(disagreements).toEqual([]);
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(0);
}, 1_800_000);
