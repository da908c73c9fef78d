/**
 * The random input of a new cluster's ID. Without it, a store that is deleted and founded again
 * with the same flags has the same ID, and running clients cannot tell the two apart. All founders
 * need the same seed, so of those with `--id`, only a single node and `balsa dev` have one.
 */
import { randomUUID } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  decodeIdentityFile,
  FOUNDING_SEED_MIN,
  IDENTITY_FILE,
  type StoredIdentity,
} from "../../store/directory/identity";

/** Twelve hex digits are 48 bits, so the sum is a safe integer. */
const toSeed = (text: string): number =>
  FOUNDING_SEED_MIN + Number.parseInt(Bun.SHA256.hash(text, "hex").slice(0, 12), 16);

export const drawSeed = (): number => toSeed(randomUUID());

/**
 * Returns the seed for one of the founders that have these `directories` on one machine. If any of
 * them has data, that decides, even if it has no seed. Otherwise each appends a random line to
 * `file`, and the first line wins. So they need no lock, and a crash leaves nothing to repair.
 */
export function agreeOnSeed(directories: readonly string[], file: string): number | null {
  for (const directory of directories) {
    const identity = findIdentity(directory);
    if (identity !== null) return identity.foundingSeed ?? null;
  }
  mkdirSync(dirname(file), { recursive: true });
  appendFileSync(file, `${randomUUID()}\n`);
  const [first = ""] = readFileSync(file, "utf8").split("\n");
  return toSeed(first);
}

function findIdentity(directory: string): StoredIdentity | null {
  const path = join(directory, IDENTITY_FILE);
  try {
    return decodeIdentityFile(readFileSync(path), path);
  } catch {
    // It is missing, or damaged, which its own node reports.
    return null;
  }
}
