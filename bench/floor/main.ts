/**
 * The floor is a baseline that does the minimum work for a set. It has three processes with Balsa's
 * libraries and durability guarantee: a batch is synced on two of three disks before its sets are
 * acknowledged. It has no consensus, key map, checksums, limits or recovery. The first node is
 * always the leader, and gets return a constant.
 *
 * The gap between Balsa and the floor is the cost of everything omitted. The floor shows the most
 * that Balsa could gain over etcd while it replicates one batch of sets at a time.
 *
 * Usage: bun bench/floor/main.ts ID API-PORT FOLDER PEER-PORT PEER-PORT
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { followLeader } from "./follower";
import { JournalFile } from "./journal-file";
import { lead } from "./leader";

const [id = "", apiPort = "", folder = "", ...peerPorts] = process.argv.slice(2);
mkdirSync(folder, { recursive: true });
const file = new JournalFile(join(folder, "journal"));
const options = { file, apiPort: Number(apiPort), peerPorts: peerPorts.map(Number) };
if (id === "1") await lead(options);
else followLeader({ ...options, peerPort: options.peerPorts[Number(id) - 2] ?? 0 });
