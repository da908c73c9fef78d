/** Free and contended locks, on one machine and between distant sites. */
import type { Contender } from "../contenders";
import type { Lab, System } from "../lab";
import type { ClientProgram } from "../load/client-program";
import { behindProxies, type ListenPort } from "../peers/hardware";
import { ROUND_TRIP_MS } from "./cloud";

interface LockSystem extends System {
  readonly program: ClientProgram<"lock-program">;
}

interface Layout {
  readonly name: string;
  readonly listenPort: ListenPort;
  /** A round lasts until every caller has had the lock, so slow links get short queues. */
  readonly contendedCallers: readonly number[];
  /** Many times as long as a lock takes, or the wait for the last caller would decide the rate. */
  readonly roundSeconds: number;
}

const FREE_CALLERS = [1, 16];
const WARM_UP_SECONDS = 0.5;

async function compare(lab: Lab, contenders: readonly Contender[], layout: Layout): Promise<void> {
  const systems: LockSystem[] = [];
  for (const { client, create, name } of contenders) {
    const peer = await lab.start((folder) => create(folder, { listenPort: layout.listenPort }));
    const urls = (await peer.withLeaderAt(0)).map(({ url }) => url);
    systems.push({ name, peer, program: lab.startProgram("lock-program", client(urls, false)) });
  }
  const loadsOf = (kind: "free" | "contended", counts: readonly number[]) =>
    counts.map((callers) => ({
      name: `${layout.name}, ${kind}, ${callers} ${callers === 1 ? "caller" : "callers"}`,
      callers,
      isContended: kind === "contended",
    }));
  await lab.compare({
    loads: [...loadsOf("free", FREE_CALLERS), ...loadsOf("contended", layout.contendedCallers)],
    systemsOf: () => systems,
    warmUpSeconds: () => WARM_UP_SECONDS,
    seconds: layout.roundSeconds,
    run: ({ program }, load, seconds) => program.run({ ...load, seconds }),
  });
  for (const { peer, program } of systems) {
    await program[Symbol.asyncDispose]();
    await peer.stop();
  }
}

export async function measureLocks(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const distant = behindProxies(ROUND_TRIP_MS, lab.resources);
  const layouts: readonly Layout[] = [
    {
      name: "one machine",
      listenPort: (port) => port,
      contendedCallers: [2, 16, 64],
      roundSeconds: 1,
    },
    { name: "sites", listenPort: distant, contendedCallers: [2, 6], roundSeconds: 3 },
  ];
  for (const layout of layouts) await compare(lab, contenders, layout);
}
