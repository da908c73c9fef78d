/** Resident memory of each node, at rest and under sustained writes. Nodes count as rounds. */
import type { Contender } from "../contenders";
import type { Lab, System } from "../lab";
import type { ClosedLoop } from "../load/callers";
import type { ClientChoice } from "../load/protocol";
import { Redis } from "../peers/redis";
import { readMemoryMiB } from "../peers/usage";
import { mean } from "../statistics";

interface Writer extends System {
  readonly choice: ClientChoice;
  /** The leader comes first, so that it is compared with the other product's leader. */
  readonly pids: readonly number[];
}

const NODES = 3;
const REST_MS = 5_000;
const SETS: ClosedLoop = { call: "set", keys: 5_000, valueBytes: 4 * 1024, callers: 64 };
/** These values alone fill Balsa's default history of 256 MiB. */
const FILLING_WRITES = 65_536;
const MEASURED_WRITES = 20_000;
const QUICK_SHARE = 0.05;
const READING_INTERVAL_MS = 100;

/** Writes without a pause, because an idle process returns memory to the system. */
async function measureWrites(lab: Lab, writer: Writer, share: number): Promise<void> {
  const load = "sustained writes";
  const program = lab.startProgram("callers-program", writer.choice);
  const nodes = writer.pids.map((pid) => ({ pid, readings: [] as number[] }));
  const read = (): void => {
    for (const { pid, readings } of nodes) readings.push(readMemoryMiB(pid, "VmRSS"));
  };
  await lab.measure(load, writer, async () => {
    const filling = await program.run({ ...SETS, count: FILLING_WRITES * share });
    const running = program.run({ ...SETS, count: MEASURED_WRITES * share });
    do read();
    while ((await Promise.race([running, Bun.sleep(READING_INTERVAL_MS)])) === undefined);
    const report = await running;
    return { ...report, errors: filling.errors + report.errors };
  });
  for (const [round, { pid, readings }] of nodes.entries()) {
    const metrics = { residentMiB: mean(readings), peakMiB: readMemoryMiB(pid, "VmHWM") };
    lab.record(load, writer.name, round, metrics);
  }
}

export async function measureMemory(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const share = lab.isQuick ? QUICK_SHARE : 1;
  const writers: Writer[] = [];
  for (const { client, create, name } of contenders) {
    const peer = await lab.start((folder) => create(folder, { nodes: NODES }));
    const urls = (await peer.withLeaderAt(lab.pass)).map(({ url }) => url);
    const pids = (await peer.withLeaderAt(0)).map(({ daemon }) => daemon.pid);
    writers.push({ name, peer, choice: client(urls, true), pids });
  }
  const redis = await lab.start((folder) => new Redis(folder));
  writers.push({
    name: "redis",
    peer: redis,
    choice: { library: "redis", urls: [redis.url] },
    // Its only process is compared with each of Balsa's nodes.
    pids: Array.from({ length: NODES }, () => redis.pids).flat(),
  });
  await Bun.sleep(REST_MS * share);
  for (const { name, pids } of writers) {
    for (const [round, pid] of pids.entries()) {
      lab.record("at rest", name, round, { residentMiB: readMemoryMiB(pid, "VmRSS") });
    }
  }
  // The writes take longer than any other load, so only the first pass makes them.
  if (lab.pass > 0) return;
  for (const writer of writers) {
    await measureWrites(lab, writer, share);
    await writer.peer.stop();
  }
}
