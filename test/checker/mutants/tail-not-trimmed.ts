import { RECORD_HEADER_BYTES } from "../../../src/codec/byte-writer";
import type { File } from "../../../src/store/ports";
import { NO_UNEXPECTED_STOP } from "../check-names";
import { isSegment, newestSegment } from "../invariants/stored-log";
import type { Mutant } from "./mutant";
import { MARKED_MS } from "./tail-lost";
import { filesThrough, fileWith, isZeros, ShiftedFile } from "./wrapped-files";

/** Drops the zero writes that would trim a torn tail. */
function untrimmed(real: File, countCall: () => void): File {
  const behind = new ShiftedFile(real);
  return fileWith(behind.file, {
    write(position, bytes) {
      const at = behind.shifted(position);
      const there = real.read(at, bytes.length);
      if (!isZeros(bytes) || isZeros(there)) return real.write(at, bytes);
      behind.skip(position, there.findLastIndex((byte) => byte !== 0) + 1);
      countCall();
    },
  });
}

export const tailNotTrimmed: Mutant = {
  id: "tail-not-trimmed",
  bug: "A torn tail is not trimmed at startup, so later appends are unreadable.",
  source: "amelielabs/amelie#17, etcd-io/etcd#6515",
  caughtBy: [NO_UNEXPECTED_STOP],
  stopsWith: "record checksum mismatch",
  ports: (countCall) => ({
    wrapFiles: (files) =>
      filesThrough(files, (file, name) => (isSegment(name) ? untrimmed(file, countCall) : file)),
  }),
  // A follower's last append is torn before any sync has covered it; it goes on, and starts again.
  script: {
    seedsMax: 1,
    play({ kit }) {
      const [victim] = kit.others(kit.leader());
      if (victim === undefined) throw new Error("three nodes");
      kit.run(1000);
      victim.disk.syncDelayMs = () => null;
      kit.set("key", "torn").wait();
      kit.until(() => kit.isAgreed);
      kit.kill(victim);
      const { borders, name } = newestSegment(victim.disk) ?? { borders: [], name: "" };
      victim.disk.flipBit(name, (borders.at(-2) ?? 0) + RECORD_HEADER_BYTES);
      victim.disk.syncDelayMs = () => 0;
      kit.boot(victim);
      kit.run(MARKED_MS);
      kit.kill(victim);
      kit.boot(victim);
    },
  },
};
