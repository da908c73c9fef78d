/** The ways in which a disk damages a file of a `CopiedFiles`. */
import { BLOCK_BYTES } from "./copied-files";

function blockAt(bytes, offset, size) {
  const start = offset - (offset % size);
  return bytes.subarray(start, start + size);
}

const DAMAGE = {
  flippedBit({ below, bytes, offset }) {
    bytes[offset] ^= 1 << below(8);
  },
  zeroedSector: ({ bytes, offset }) => blockAt(bytes, offset, 512).fill(0),
  zeroedBlock: ({ bytes, offset }) => blockAt(bytes, offset, BLOCK_BYTES).fill(0),
  garbage({ below, bytes, offset, pick }) {
    const block = blockAt(bytes, offset, pick([512, BLOCK_BYTES]));
    block.set(block.map(() => below(256)));
  },
  misdirectedWrite({ below, bytes, offset }) {
    const block = blockAt(bytes, offset, 512);
    block.set(blockAt(bytes, below(bytes.length), 512).slice(0, block.length));
  },
  badSector({ directory: { badSectors }, name, offset }) {
    badSectors.set(name, [...(badSectors.get(name) ?? []), offset]);
  },
  truncation: ({ bytes, directory, name, offset }) =>
    directory.files.set(name, bytes.slice(0, offset)),
  deletion: ({ directory, name }) => directory.files.delete(name),
};

const BAD_BLOCKS = ["zeroedSector", "zeroedBlock", "garbage", "badSector"];

/** Damages one file, in half of the cases with further bad blocks. Returns a description. */
export function damageFile(directory, random) {
  const { below, pick } = random;
  const name = pick(directory.named(pick(["log", "log", "log", "snapshot", "hard", "identity"])));
  if (name === undefined)
    return directory.named("log").length > 0 ? damageFile(directory, random) : "nothing";
  const bytes = directory.files.get(name);
  const dataEnd = bytes.findLastIndex((byte) => byte !== 0) + 1;
  const blocks = Array.from({ length: pick([0, 1 + below(3)]) }, () => pick(BAD_BLOCKS));
  const done = [...blocks, pick(Object.keys(DAMAGE))].map((kind) => {
    // The rules for torn writes apply near the end of a file.
    const offset = below(5) === 0 ? Math.max(0, dataEnd - below(600)) : below(dataEnd);
    DAMAGE[kind]({ below, bytes, directory, name, offset, pick });
    return `${kind} at ${offset}`;
  });
  return `${done.join(" and ")} of ${directory.describe(name)}`;
}
