/** Sets and gets through client libraries. Three tables share these clusters and their warm-up. */
import type { Commit } from "../contenders";
import type { Lab, System } from "../lab";
import type { Calls, ClosedLoop, OpenLoop } from "../load/callers";
import type { ClientProgram } from "../load/client-program";
import type { ClientChoice } from "../load/protocol";
import { VALUE_BYTES } from "../load/values";
import { balsaCluster } from "../peers/balsa";
import { etcdCluster } from "../peers/etcd";
import type { Peer } from "../peers/peer";
import { Redis } from "../peers/redis";
import type { SystemName } from "../results";
import { projectRoot } from "../revision";

interface Caller extends System {
  readonly program: ClientProgram<"callers-program">;
}

type CallLoad = (ClosedLoop | Omit<OpenLoop, "seconds">) & {
  readonly name: string;
  readonly systems: readonly SystemName[];
};

const SETS: Calls = { call: "set", keys: 10_000, valueBytes: VALUE_BYTES };
const GETS: Calls = { ...SETS, call: "get" };
const LARGE_SETS: Calls = { call: "set", keys: 1_000, valueBytes: 10 * 1024 };

const USUAL: readonly SystemName[] = ["balsa", "base", "control", "etcd", "redis"];
const UNBATCHED: readonly SystemName[] = [...USUAL, "etcd3 on balsa"];
const GATHERED: readonly SystemName[] = [
  "gathered on balsa",
  "gathered on base",
  "gathered on control",
  "gathered on etcd",
];
const ALL: readonly SystemName[] = [...UNBATCHED, ...GATHERED];

const SINGLE: readonly SystemName[] = [...UNBATCHED, "etcd at its leader"];

const CLOSED_LOOPS: readonly CallLoad[] = [
  { ...SETS, name: "sets, 64 callers", callers: 64, systems: ALL },
  { ...GETS, name: "gets, 64 callers", callers: 64, systems: ALL },
  { ...SETS, name: "sets, 1 caller", callers: 1, systems: SINGLE },
  { ...GETS, name: "gets, 1 caller", callers: 1, systems: SINGLE },
];
const OPEN_LOOPS: readonly CallLoad[] = [
  { ...SETS, name: "200 sets per second", perSecond: 200, systems: USUAL },
  { ...GETS, name: "200 gets per second", perSecond: 200, systems: USUAL },
];
const LARGE_VALUES: readonly CallLoad[] = [
  {
    ...LARGE_SETS,
    name: "sets of 10 KiB, 64 callers",
    callers: 64,
    systems: ["etcd", "etcd3 on balsa"],
  },
];

const PHASES = [
  { loads: CLOSED_LOOPS, seconds: 0.5 },
  { loads: OPEN_LOOPS, seconds: 1.5 },
  // These come last, because they enlarge all later snapshots.
  { loads: LARGE_VALUES, seconds: 1 },
];

/**
 * Most of a node's code runs once for each request, however many calls it carries, so the JIT
 * compiler's progress depends on requests. Small batches make many of them in little time.
 */
const WARM_UP_REQUESTS = 2_000;
const WARM_UP_CALLERS = 16;
/** The clients that send a request for each call. The others batch or pipeline concurrent calls. */
const ETCD3: readonly SystemName[] = ["etcd", "etcd at its leader", "etcd3 on balsa"];

/** Also creates the keys. */
async function warmUp(lab: Lab, callers: readonly Caller[]): Promise<void> {
  for (const calls of [SETS, GETS]) {
    for (const caller of callers) {
      const count = WARM_UP_REQUESTS * (ETCD3.includes(caller.name) ? 1 : WARM_UP_CALLERS);
      const load = { ...calls, callers: WARM_UP_CALLERS, count };
      await lab.complete("warm-up", caller, caller.program.run(load));
    }
  }
}

/** Writes the keys once on each peer, through its first client. */
async function createKeys(lab: Lab, callers: readonly Caller[]): Promise<void> {
  const load = { ...SETS, callers: 64, count: SETS.keys };
  for (const caller of callers) {
    if (caller !== callers.find(({ peer }) => peer === caller.peer)) continue;
    await lab.complete("creating keys", caller, caller.program.run(load));
  }
}

function warmUpSeconds(load: CallLoad): number {
  // The closed loops have warmed up most of the code of the open ones.
  if (!("callers" in load)) return 0.25;
  return load.callers === 1 ? 2 : 1;
}

function startCaller(lab: Lab, name: SystemName, peer: Peer, choice: ClientChoice): Caller {
  return { name, peer, program: lab.startProgram("callers-program", choice) };
}

/** Creates the keys, warms up, and measures every load on those of `callers` that it names. */
async function compare(lab: Lab, callers: readonly Caller[]): Promise<void> {
  const select = (names: readonly SystemName[]): readonly Caller[] =>
    callers.filter(({ name }) => names.includes(name));
  await (lab.isQuick ? createKeys : warmUp)(lab, callers);
  for (const phase of PHASES) {
    await lab.compare({
      ...phase,
      warmUpSeconds,
      systemsOf: ({ systems }) => select(systems),
      run: ({ program }, load, seconds) => program.run({ ...load, seconds }),
    });
  }
}

export async function measureCalls(lab: Lab): Promise<void> {
  const balsa = await lab.start((folder) => balsaCluster(folder, { hasEtcdApi: true }));
  const etcd = await lab.start(etcdCluster);
  const redis = await lab.start((folder) => new Redis(folder));
  // The leader's position in a client's list can matter, so each pass uses a different one.
  const nodes = await balsa.withLeaderAt(lab.pass);
  const urls = nodes.map(({ url }) => url);
  const onBalsa = nodes.map(({ etcdUrl }) => etcdUrl);
  const onEtcd = (await etcd.withLeaderAt(lab.pass)).map(({ url }) => url);
  const onEtcdLeader = (await etcd.withLeaderAt(0)).slice(0, 1).map(({ url }) => url);
  const callers = [
    startCaller(lab, "balsa", balsa, { library: "balsa", root: projectRoot, urls }),
    startCaller(lab, "gathered on etcd", etcd, { library: "etcd3, gathered", urls: onEtcd }),
    startCaller(lab, "gathered on balsa", balsa, { library: "etcd3, gathered", urls: onBalsa }),
    startCaller(lab, "etcd", etcd, { library: "etcd3", urls: onEtcd }),
    startCaller(lab, "etcd at its leader", etcd, { library: "etcd3", urls: onEtcdLeader }),
    startCaller(lab, "etcd3 on balsa", balsa, { library: "etcd3", urls: onBalsa }),
    startCaller(lab, "redis", redis, { library: "redis", urls: [redis.url] }),
  ];
  await compare(lab, callers);
}

/** Compares commits of Balsa, each with its own client and with `etcd3` batched by hand. */
export async function measureCallsAgainst(lab: Lab, commits: readonly Commit[]): Promise<void> {
  const callers: Caller[] = [];
  for (const { name, root } of commits) {
    const peer = await lab.start((folder) => balsaCluster(folder, { hasEtcdApi: true, root }));
    const nodes = await peer.withLeaderAt(lab.pass);
    const [urls, etcdUrls] = [nodes.map(({ url }) => url), nodes.map(({ etcdUrl }) => etcdUrl)];
    callers.push(
      startCaller(lab, name, peer, { library: "balsa", root, urls }),
      startCaller(lab, `gathered on ${name}`, peer, { library: "etcd3, gathered", urls: etcdUrls }),
    );
  }
  await compare(lab, callers);
}
