/** Sets and gets through client libraries. Three tables share these clusters and their warm-up. */
import type { Contender } from "../contenders";
import type { Lab, System } from "../lab";
import type { Calls, ClosedLoop, OpenLoop } from "../load/callers";
import type { ClientProgram } from "../load/client-program";
import type { ClientChoice } from "../load/protocol";
import { VALUE_BYTES } from "../load/values";
import type { Peer } from "../peers/peer";
import { Redis } from "../peers/redis";
import type { SystemName } from "../results";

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

const USUAL: readonly SystemName[] = ["balsa", "native", "base", "control", "etcd", "redis"];
const ETCD3_ON_BALSA: readonly SystemName[] = ["etcd3 on balsa", "etcd3 on native"];
const UNBATCHED: readonly SystemName[] = [...USUAL, ...ETCD3_ON_BALSA];
const GATHERED: readonly SystemName[] = [
  "gathered on balsa",
  "gathered on native",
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
    systems: ["etcd", ...ETCD3_ON_BALSA],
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
const ETCD3: readonly SystemName[] = ["etcd", "etcd at its leader", ...ETCD3_ON_BALSA];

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

/** Starts a cluster, with its usual client and with `etcd3` batched by hand. */
async function startCluster(lab: Lab, { client, create, name }: Contender) {
  const peer = await lab.start((folder) => create(folder, { hasEtcdApi: true }));
  // The leader's position in a client's list can matter, so each pass uses a different one.
  const nodes = await peer.withLeaderAt(lab.pass);
  const [urls, etcdUrls] = [nodes.map(({ url }) => url), nodes.map(({ etcdUrl }) => etcdUrl)];
  const callers = [
    startCaller(lab, name, peer, client(urls, false)),
    startCaller(lab, `gathered on ${name}`, peer, { library: "etcd3, gathered", urls: etcdUrls }),
  ];
  return { peer, etcdUrls, callers };
}

/** Systems that use the same client library take their turns next to each other. */
const TURNS: readonly SystemName[] = [
  "balsa",
  "native",
  "gathered on balsa",
  "gathered on etcd",
  "gathered on native",
  "etcd3 on native",
  "etcd",
  "etcd at its leader",
  "etcd3 on balsa",
  "redis",
];

export async function measureCalls(lab: Lab, contenders: readonly Contender[]): Promise<void> {
  const all: Caller[] = [];
  for (const contender of contenders) {
    const { callers, etcdUrls, peer } = await startCluster(lab, contender);
    const isEtcd = contender.name === "etcd";
    const name: SystemName = isEtcd ? "etcd at its leader" : `etcd3 on ${contender.name}`;
    const urls = isEtcd ? [(await peer.leadership()).leader.url] : etcdUrls;
    all.push(...callers, startCaller(lab, name, peer, { library: "etcd3", urls }));
  }
  const redis = await lab.start((folder) => new Redis(folder));
  all.push(startCaller(lab, "redis", redis, { library: "redis", urls: [redis.url] }));
  all.sort((left, right) => TURNS.indexOf(left.name) - TURNS.indexOf(right.name));
  await compare(lab, all);
}

export async function measureCallsAgainst(lab: Lab, commits: readonly Contender[]): Promise<void> {
  const all: Caller[] = [];
  for (const commit of commits) all.push(...(await startCluster(lab, commit)).callers);
  await compare(lab, all);
}
