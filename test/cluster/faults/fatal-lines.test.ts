/** How a node logs the error that stops it. */
import { expect, test } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { refusal } from "../harness/refused-start";
import { faulty } from "../harness/wrappers";

const TIME = /^\d{4}-\d\d-\d\dT[\d:.]+Z/;

async function logOfFailedSync(format: string): Promise<readonly string[]> {
  let log = "";
  const options = { size: 1, flags: ["--log-format", format], wrapper: () => faulty("sync") };
  await withCluster(options, async (cluster) => {
    const node = cluster.node(1);
    node.signal("SIGUSR2");
    await cluster.withClient(node, async (client) => {
      while ((await client.set("key", 1)).ok);
    });
    expect(await node.exitCode(EVENT_MS_MAX)).toBe(1);
    log = node.log();
  });
  return log.trimEnd().split("\n");
}

test("a text log has a fatal error with time and level, and repeats it for scripts", async () => {
  const [logged, repeated = ""] = (await logOfFailedSync("text")).slice(-2);
  expect(repeated).toMatch(/^balsa: fsync_failed: /);
  expect(logged?.replace(TIME, "")).toBe(repeated.replace("balsa:", " error node=1"));
});

test("a JSON log has nothing but JSON, and ends with the fatal error", async () => {
  const lines = (await logOfFailedSync("json")).map((line) => JSON.parse(line));
  const [time, message] = [expect.stringMatching(TIME), expect.stringContaining("fsync_failed")];
  expect(lines.at(-1)).toEqual({ time, level: "error", node: 1, message });
});

test("a bad flag is logged as JSON too", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const flags = ["--log-format=json", "--no-such-flag"];
    const line = JSON.parse(await refusal({ ...cluster.node(1).options, flags }));
    expect(line).toMatchObject({ level: "error", message: expect.stringMatching(/^bad_flag: /) });
  }));
