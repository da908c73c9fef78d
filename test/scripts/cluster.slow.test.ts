/** The runner behind `npm start`, with small shell loops in the place of nodes. */
import { afterEach, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../scripts/procfile";
import { controlDev, shortLine } from "../../src/program/dev/dev";
import { eventually } from "../cluster/harness/deadline";
import { runProgram } from "../support/run-program";
import { EVENT_MS_MAX } from "../support/timeouts";

/** A fake node that prints its PID and each signal, and exits shortly after the first. */
const NODE =
  'exec sh -c \'trap "echo stopping; last=1" INT TERM; echo pid=$$; ' +
  'while [ -z "$last" ]; do sleep 0.02; done; sleep 0.1; exit 0\'';

let cleanUp: (() => Promise<void>) | null = null;
afterEach(async () => {
  await cleanUp?.();
  cleanUp = null;
});

/** Starts the runner on a Procfile of such nodes. */
function startRunner(names: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), "balsa-runner-"));
  const data = join(folder, "data");
  mkdirSync(data);
  const procfile = join(folder, "Procfile");
  writeFileSync(procfile, names.map((name) => `${name}: ${NODE}\n`).join(""));
  const runner = Bun.spawn([process.execPath, "scripts/cluster.ts", procfile], {
    cwd: projectRoot,
    stdio: ["ignore", "pipe", "inherit"],
  });
  let output = "";
  const reading = (async () => {
    for await (const chunk of runner.stdout.pipeThrough(new TextDecoderStream())) output += chunk;
  })();
  const says = (pattern: RegExp) =>
    eventually(`${pattern} in the output`, EVENT_MS_MAX, () => pattern.exec(output));
  cleanUp = async () => {
    runner.kill("SIGTERM");
    await runner.exited;
    rmSync(folder, { recursive: true });
  };
  return { data, runner, says, ended: () => reading.then(() => output) };
}

const pidIn = (match: RegExpExecArray) => Number(match[1]);

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  test(`${signal} stops every node gracefully, and the exit code is 0`, async () => {
    const { runner, says, ended } = startRunner(["n1", "n2"]);
    await Promise.all([says(/\[n1\] pid=(\d+)/), says(/\[n2\] pid=(\d+)/)]);
    runner.kill(signal);
    expect(await runner.exited).toBe(0);
    const output = await ended();
    expect(output).toContain("[n1] stopping");
    expect(output).toContain("[n2] stopping");
  });
}

test("killing a node leaves the others running and prints how to restart it", async () => {
  const { runner, says, ended } = startRunner(["n1", "n2"]);
  // The runner prints each node's PID, so that users can kill one.
  const runsAs = (name: string) => says(new RegExp(`\\[${name}\\] running as process (\\d+)`));
  const [first, second] = await Promise.all([runsAs("n1"), runsAs("n2")]);
  await says(new RegExp(`\\[n1\\] pid=${pidIn(first)}\n`));
  process.kill(pidIn(first), "SIGKILL");
  await says(/\[n1\] was killed by SIGKILL; the other nodes keep running\. .* balsa dev start 1/);
  process.kill(pidIn(second), 0);
  runner.kill("SIGTERM");
  expect(await runner.exited).toBe(0);
  expect(await ended()).toContain("[n2] stopping");
});

test("dev kill and dev start reach the runner, even when no node is left", async () => {
  const { data, runner, says, ended } = startRunner(["n1"]);
  await says(/\[n1\] pid=(\d+)/);
  await expect(controlDev(data, "start", "1")).rejects.toThrow("node 1 is already running");
  await expect(controlDev(data, "kill", "2")).rejects.toThrow("there is no node 2");
  expect(await controlDev(data, "kill", "1")).toBe("killed node 1");
  await says(/\[n1\] was killed by SIGKILL; no nodes are running/);
  expect(await controlDev(data, "start", "all")).toBe("started node 1");
  await says(/\[n1\] pid=(\d+)\n.*\[n1\] pid=(\d+)/s);
  runner.kill("SIGTERM");
  expect(await runner.exited).toBe(0);
  expect(await ended()).toContain("[n1] stopping");
  await expect(controlDev(data, "kill", "1")).rejects.toThrow(
    "no balsa dev or npm start is running",
  );
});

test("a second runner for the same nodes exits immediately", async () => {
  const { data, says } = startRunner(["n1"]);
  await says(/\[n1\] pid=(\d+)/);
  const procfile = join(data, "../Procfile");
  const command = [process.execPath, "scripts/cluster.ts", procfile];
  const { exitCode, stderr } = await runProgram(command, { cwd: projectRoot });
  expect(stderr).toBe(`balsa: the nodes under ${data} are already running\n`);
  expect(exitCode).toBe(1);
  expect(await controlDev(data, "start", "all")).toBe("all nodes are already running");
});

test("log lines are shortened to fit a terminal, except for warnings", () => {
  const line = (level: string) =>
    `2026-12-18T18:01:43.764Z ${level.padEnd(5)} node=1 this node is the leader of term 1 | term=1`;
  const clock = new Date("2026-12-18T18:01:43.764Z").toTimeString().slice(0, 8);
  expect(shortLine(line("info"), 80)).toBe(`${clock} this node is the leader of term 1`);
  expect(shortLine(line("info"), 20)).toBe(`${clock} this node …`);
  expect(shortLine(line("warn"), 20)).toBe(
    `${clock} warn: this node is the leader of term 1 | term=1`,
  );
  expect(shortLine("balsa: port_in_use", 5)).toBe("balsa: port_in_use");
});

test("a second signal is not forwarded during shutdown", async () => {
  const { runner, says, ended } = startRunner(["n1"]);
  await says(/\[n1\] pid=(\d+)/);
  runner.kill("SIGINT");
  await says(/stopping/);
  runner.kill("SIGINT");
  expect(await runner.exited).toBe(0);
  expect((await ended()).match(/stopping/g)).toHaveLength(1);
});

test("the exit code reports failure when all nodes have died", async () => {
  const { runner, says } = startRunner(["n1"]);
  process.kill(pidIn(await says(/\[n1\] pid=(\d+)/)), "SIGKILL");
  await says(/\[n1\] was killed by SIGKILL; no nodes are running/);
  expect(await runner.exited).toBe(1);
});
