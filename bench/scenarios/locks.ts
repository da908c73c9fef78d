/** Free and contended locks, on one machine and between distant sites. */
import type { Contender } from "../contenders";
import type { Lab, System } from "../lab";
import type { ClientProgram } from "../load/client-program";
import type { LockLoad } from "../load/lock-program";
import type { ClusterOptions } from "../peers/balsa";
import { behindProxies } from "../peers/hardware";
import { ROUND_TRIP_MS } from "./cloud";

interface LockSystem extends System {
  readonly program: ClientProgram<"lock-program">;
}

interface Layout {
  readonly name: string;
  /** With `hasEtcdApi`, etcd's client takes free locks on Balsa too. */
  readonly cluster: ClusterOptions;
  /** The free locks that each client takes first, for each number of callers. */
  readonly warmUpLocks: number;
  /** A round lasts until every caller has had the lock, so slow links get short queues. */
  readonly contendedCallers: readonly number[];
  /** Many times as long as a lock takes, or the wait for the last caller would decide the rate. */
  readonly roundSeconds: number;
}

const FREE_CALLERS = [1, 16];
const WARM_UP_SECONDS = 0.5;
const QUICK_WARM_UP_LOCKS = 20;

/** Starts the clusters. `usual` has each product's own client, and `all` adds etcd's on Balsa. */
async function startSystems(lab: Lab, contenders: readonly Contender[], options: ClusterOptions) {
  const usual: LockSystem[] = [];
  const all: LockSystem[] = [];
  for (const { client, create, name } of contenders) {
    const peer = await lab.start((folder) => create(folder, options));
    const nodes = await peer.withLeaderAt(0);
    const [urls, etcdUrls] = [nodes.map(({ url }) => url), nodes.map(({ etcdUrl }) => etcdUrl)];
    const system = { name, peer, program: lab.startProgram("lock-program", client(urls, false)) };
    usual.push(system);
    all.push(system);
    if (name === "etcd" || !options.hasEtcdApi) continue;
    const program = lab.startProgram("lock-program", { library: "etcd3", urls: etcdUrls });
    all.push({ name: `etcd's API on ${name}`, peer, program });
  }
  return { usual, all };
}

/** Counts locks, because the JIT compiler's progress depends on calls and not on time. */
async function warmUp(
  lab: Lab,
  systems: readonly LockSystem[],
  loads: readonly LockLoad[],
  locks: number,
): Promise<void> {
  const count = lab.isQuick ? QUICK_WARM_UP_LOCKS : locks;
  for (const load of loads) {
    for (const system of systems) {
      await lab.complete("warm-up", system, system.program.run({ ...load, count }));
    }
  }
}

async function compare(lab: Lab, contenders: readonly Contender[], layout: Layout): Promise<void> {
  const { all, usual } = await startSystems(lab, contenders, layout.cluster);
  const loadsOf = (kind: "free" | "contended", counts: readonly number[]) =>
    counts.map((callers) => ({
      name: `${layout.name}, ${kind}, ${callers} ${callers === 1 ? "caller" : "callers"}`,
      callers,
      isContended: kind === "contended",
    }));
  const free = loadsOf("free", FREE_CALLERS);
  if (layout.warmUpLocks > 0) await warmUp(lab, all, free, layout.warmUpLocks);
  await lab.compare({
    loads: [...free, ...loadsOf("contended", layout.contendedCallers)],
    systemsOf: ({ isContended }) => (isContended ? usual : all),
    warmUpSeconds: () => WARM_UP_SECONDS,
    seconds: layout.roundSeconds,
    run: ({ program }, load, seconds) => program.run({ ...load, seconds }),
  });
}

export const measureLocks = (lab: Lab, contenders: readonly Contender[]): Promise<void> =>
  compare(lab, contenders, {
    name: "one machine",
    cluster: { hasEtcdApi: true },
    warmUpLocks: 1_000,
    contendedCallers: [2, 16, 64],
    roundSeconds: 1,
  });

export const measureDistantLocks = (lab: Lab, contenders: readonly Contender[]): Promise<void> =>
  compare(lab, contenders, {
    name: "sites",
    cluster: { listenPort: behindProxies(ROUND_TRIP_MS, lab.resources) },
    // Round trips decide these figures, and a thousand locks would take minutes.
    warmUpLocks: 0,
    contendedCallers: [2, 6],
    roundSeconds: 3,
  });
