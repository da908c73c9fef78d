import { RECORD_HEADER_BYTES } from "../../../src/codec/byte-writer";
import { logIndex } from "../../../src/model/types";
import { HARD_STATE_FILE, MARK_OFFSET } from "../../../src/store/directory/hard-state";
import { decodeSlot, encodeSlot } from "../../../src/store/directory/hard-state-slot";
import type { FileSystem } from "../../../src/store/ports";
import { RECOVERY_KEEPS_DATA } from "../check-names";
import { isSegment, newestSegment, readSegment } from "../invariants/stored-log";
import type { Mutant } from "./mutant";
import { MARKED_MS } from "./tail-lost";
import { filesThrough, fileWith } from "./wrapped-files";

/** The first record of the log that is not whole. */
interface Damage {
  readonly name: string;
  readonly offset: number;
}

function damageOf(files: FileSystem): Damage | null {
  for (const name of files.list().filter(isSegment)) {
    const file = files.open(name, { create: false });
    const { borders, isDamaged } = readSegment(file.read(0, file.size()));
    if (isDamaged) return { name, offset: borders.at(-1) ?? 0 };
  }
  return null;
}

/** Returns the file's bytes without anything after the damage. */
function without(damage: Damage, name: string, position: number, bytes: Uint8Array): Uint8Array {
  if (name === damage.name && position === 0) {
    return bytes.map((byte, at) => (at < damage.offset ? byte : 0));
  }
  if (name !== HARD_STATE_FILE) return bytes;
  if (position === MARK_OFFSET) return new Uint8Array(bytes.length);
  const slot = decodeSlot(bytes);
  return slot ? encodeSlot({ ...slot, mark: { batch: 0, index: logIndex(0) } }) : bytes;
}

export const damageTrimmed: Mutant = {
  id: "damage-trimmed",
  bug: "A bit that flipped in the middle of the log is taken for a torn tail: the rest is dropped.",
  source: "Protocol-Aware Recovery (FAST 2018), cockroachdb/pebble#453, NATS (Jepsen)",
  caughtBy: [RECOVERY_KEEPS_DATA],
  ports: (countCall) => ({
    wrapFiles(files) {
      const damage = damageOf(files);
      if (damage === null) return files;
      countCall();
      const isKept = (name: string) => !isSegment(name) || name <= damage.name;
      const seen = filesThrough(files, (file, name) =>
        fileWith(file, {
          read: (position, length) => without(damage, name, position, file.read(position, length)),
        }),
      );
      return { ...seen, list: () => files.list().filter(isKept) };
    },
  }),
  // In the newest segment, only the mark distinguishes corruption from a torn tail.
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      const leader = kit.leader();
      const [victim] = kit.others(leader);
      if (victim === undefined) throw new Error("three nodes");
      for (let count = 0; count < 10; count++) kit.set("key", `${count}`).wait();
      kit.run(MARKED_MS);
      kit.kill(victim);
      const { name, borders } = newestSegment(victim.disk) ?? { name: "", borders: [] };
      victim.disk.flipBit(name, (borders.at(-3) ?? 0) + RECORD_HEADER_BYTES);
      run.allowForgetting(victim, "anything");
      kit.boot(victim);
    },
  },
};
