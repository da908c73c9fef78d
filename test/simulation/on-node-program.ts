/** Bundled and run by `on-node.slow.test.ts`. Prints the results of three simulated runs. */
import { simulate } from "balsa/simulation";
import { runScenario } from "./portable-scenario";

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

const client = await runScenario();
const runtime = typeof Bun === "undefined" ? "node" : "bun";
console.log(JSON.stringify({ runtime, client, messages: survive(false), streams: survive(true) }));
