/**
 * Measures the memory, disk space and start time of one node by number and size of keys, and prints
 * the table of `docs/operations/sizing.md`. Arguments such as `100000x256` replace the default
 * rows. It needs Linux.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { withCluster } from "../test/cluster/harness/cluster";
import { eventually } from "../test/cluster/harness/deadline";
import { foundedWith } from "../test/cluster/harness/founding-data";

const DEFAULT_ROWS = ["1x100", "100000x100", "100000x1000", "10000x10000"];
const START_MS_MAX = 600_000;
/** Lets the runtime collect the garbage of loading. */
const SETTLE_MS = 3000;
const TICKS_PER_SECOND = 100;

const mebibytes = (bytes: number) => `${Math.round(bytes / 2 ** 20)} MiB`;
const findNumber = (text: string, name: string) =>
  Number(new RegExp(`^${name}\\s+(\\d+)`, "m").exec(text)?.[1]);

function cpuSeconds(pid: number): number {
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(" ").slice(13, 15);
  return (Number(user) + Number(system)) / TICKS_PER_SECOND;
}

const directoryBytes = (path: string): number =>
  readdirSync(path, { recursive: true, encoding: "utf8" }).reduce(
    (sum, name) => sum + statSync(join(path, name)).size,
    0,
  );

/** Restores a node from a backup, and measures it after a restart. */
async function measure(keys: number, valueBytes: number): Promise<readonly string[]> {
  const options = { ...foundedWith({ keys, valueBytes }), size: 1 };
  let row: readonly string[] = [];
  await withCluster(options, async (cluster) => {
    await cluster.node(1).stop();
    const node = cluster.restarted(cluster.node(1), { flags: [] });
    const url = `http://127.0.0.1:${node.apiPort}`;
    await eventually(
      "a start",
      START_MS_MAX,
      async () => (await fetch(`${url}/readyz`)).ok || null,
    );
    const startSeconds = cpuSeconds(node.pid);
    await Bun.sleep(SETTLE_MS);
    const status = readFileSync(`/proc/${node.pid}/status`, "utf8");
    const metrics = await (await fetch(`${url}/metrics`)).text();
    row = [
      keys.toLocaleString("en-US"),
      `${valueBytes.toLocaleString("en-US")} bytes`,
      mebibytes(findNumber(metrics, "balsa_data_bytes")),
      mebibytes(1024 * findNumber(status, "VmRSS:")),
      mebibytes(1024 * findNumber(status, "VmHWM:")),
      mebibytes(directoryBytes(node.options.dataDirectory)),
      `${startSeconds.toFixed(1)} s`,
    ];
  });
  return row;
}

const rows = process.argv.length > 2 ? process.argv.slice(2) : DEFAULT_ROWS;
const invalid = rows.find((row) => !/^[1-9]\d*x[1-9]\d{0,4}$/.test(row));
if (invalid !== undefined) {
  console.error(`${invalid} is not a number of keys and a value size, such as 100000x256`);
  process.exit(2);
}
console.log("| keys | value | counted | resident | peak | disk | CPU time to start |");
console.log(`|${"---:|".repeat(7)}`);
for (const row of rows) {
  const [keys = 0, valueBytes = 0] = row.split("x").map(Number);
  console.log(`| ${(await measure(keys, valueBytes)).join(" | ")} |`);
}
