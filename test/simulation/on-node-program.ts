/** Bundled and run by `on-node.test.ts`. Prints what a simulated cluster stores after failures. */
import { ClientNetwork, runUntilSettled, simulate, TraceHash } from "balsa/simulation";

function survive(streams: boolean) {
  const sim = simulate({ seed: 1, nodes: 3, streams, snapshotEntries: 10 });
  const first = sim.leader();
  sim.set("grüße", "\uFEFFhello 🌍").wait();

  sim.losePower(first);
  const second = sim.leader({ except: [first] });
  for (let count = 1; count <= 40; count++) sim.set("count", `${count}`).wait();
  sim.run(500);
  const isLogCompacted = (second.running?.log.baseIndex ?? 0) > 10;

  // The first leader catches up from a snapshot, and the second restarts from its own.
  sim.boot(first);
  sim.until(() => sim.isAgreed);
  sim.kill(second);
  sim.boot(second);
  sim.leader();
  sim.until(() => sim.nodes.every((node) => sim.textAt(node, "count") === "40"));
  return { isLogCompacted, texts: sim.nodes.map((node) => sim.textAt(node, "grüße")) };
}

/** The real client locks, writes and watches through the real routes, and etcd's API reads. */
async function useClient() {
  const sim = simulate({ seed: 1, nodes: 3 });
  const trace = new TraceHash(sim.cluster);
  const host = new ClientNetwork(sim.cluster, { onInternalError: console.error }).addHost("app");
  const client = host.createClient();
  const program = async () => {
    const { revision } = await client.lock("job", () => client.set("grüße", "hello 🌍"));
    const { value } = await client.watch({ key: "grüße", from: revision }).next();
    const request = { key: new TextEncoder().encode("grüße") };
    const options = { timeoutMs: 1000 };
    const { kvs } = await host.etcdCall(sim.node(2), "/etcdserverpb.KV/Range", request, options);
    return [value.events[0].value, new TextDecoder().decode(kvs[0].value)];
  };
  return { texts: await runUntilSettled(sim.cluster, program()), hash: trace.value };
}

const [first, second] = [await useClient(), await useClient()];
const client = { texts: first.texts, isDeterministic: first.hash === second.hash };
const runtime = typeof Bun === "undefined" ? "node" : "bun";
console.log(JSON.stringify({ runtime, client, messages: survive(false), streams: survive(true) }));
