/**
 * `bun soak.ts [MINUTES]` runs the rounds of the leak test, by default for two hours. Every ten
 * minutes, it prints the memory of the two nodes that never restart. It needs Linux.
 */
import { credentialsOf } from "../../../support/certificates";
import { freePort } from "../../harness/ports";
import {
  createCluster,
  enableAccounts,
  ROUNDS_PER_CYCLE,
  readProbe,
  runCycle,
  settle,
} from "./cycles";

const INTERVAL_MINUTES = 10;
const minutesMax = Number(process.argv[2] ?? 120);
if (!(minutesMax >= 0)) throw new Error("the argument must be a number of minutes");

const etcdPort = freePort();
const cluster = createCluster(etcdPort, "memory-probe.ts");
try {
  cluster.start();
  const { apiPort } = cluster.node(1);
  const tls = credentialsOf({ name: "client", isServer: false });
  const target = await enableAccounts({ apiPort, etcdPort, tls, token: "", called: new Set() });
  const startMs = performance.now();
  let cycles = 0;
  for (let minutes = 0; minutes <= minutesMax; minutes += INTERVAL_MINUTES) {
    do {
      await runCycle(cluster, target, cycles++);
    } while (performance.now() - startMs < minutes * 60_000);
    await settle(target);
    for (const node of [1, 2]) {
      const reading = await readProbe<object>(cluster, node);
      console.log(JSON.stringify({ minutes, rounds: cycles * ROUNDS_PER_CYCLE, node, ...reading }));
    }
  }
} catch (error) {
  cluster.showLogs();
  throw error;
} finally {
  await cluster.dispose();
}
