import { raftKinds } from "../../../src/codec/messages";
import { isSameSnapshot } from "../../../src/model/types";
import type { StoredFile } from "../../../src/simulation/disk/stored-file";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { SENT_SNAPSHOT_VERIFIED } from "../check-names";
import type { Invariant } from "./invariant";

/** A bit can flip in a part that the node has already verified, so one transfer may miss it. */
const TRANSFERS_MAX = 1;

/** A node does not keep sending its newest snapshot once the file is damaged. */
export const sentSnapshots: Invariant = {
  name: SENT_SNAPSHOT_VERIFIED,
  watch: ({ rottenOf }, violate) => {
    const progress = new Map<StoredFile, { sentBytes: number; transfers: number }>();
    return {
      onSent(sender, sent) {
        if (sent.kind !== raftKinds.InstallSnapshot || sent.decoded.kind !== "raft") return;
        const { message } = sent.decoded;
        const [newest] = sender.running?.snapshots.published ?? [];
        if (message.type !== "InstallSnapshot" || newest === undefined) return;
        const name = snapshotName(newest);
        if (!isSameSnapshot(newest, message.snapshot) || !rottenOf(sender).has(name)) return;
        const file = sender.disk.file(name);
        const seen = progress.get(file) ?? { sentBytes: 0, transfers: 0 };
        progress.set(file, seen);
        if (message.offset > seen.sentBytes) return;
        seen.sentBytes = Math.max(seen.sentBytes, message.offset + message.bytes.length);
        if (seen.sentBytes < newest.byteLength) return;
        seen.sentBytes = 0;
        if (++seen.transfers <= TRANSFERS_MAX) return;
        violate(`node ${sender.id} has sent the damaged ${name} ${seen.transfers} times`);
      },
    };
  },
};
