/** Tests the CLI with real processes, pipes, signals and failing nodes. */
import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa, environmentOf, spawnBalsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import { EXECUTABLE } from "../harness/executable";
import { cleanEnvironment } from "../harness/node-process";
import { freePort } from "../harness/ports";

const run = (cluster: Cluster, ...args: string[]) => balsa(cluster.nodes, args);

/** Returns the first output of a process. */
async function firstOutput(child: ReturnType<typeof spawnBalsa>): Promise<string> {
  const reader = child.stdout.getReader();
  const { value } = await reader.read();
  reader.releaseLock();
  return new TextDecoder().decode(value);
}

test("the CLI pipes binary values and reads them after a leader kill", () =>
  withCluster({}, async (cluster) => {
    const bytes = new Uint8Array(randomBytes(100_000));
    const set = await balsa(cluster.nodes, ["set", "img/logo", "-", "--as", "bytes"], bytes);
    expect(set).toMatchObject({ code: 0, err: "" });
    await (await cluster.leader()).kill();
    const got = await run(cluster, "get", "img/logo");
    expect(got.code).toBe(0);
    expect(Buffer.from(got.bytes).equals(bytes)).toBe(true);
    expect(await run(cluster, "set", "name", "still here")).toMatchObject({ code: 0 });
    expect(await run(cluster, "delete", "none")).toMatchObject({ code: 3, out: "" });
    const { nodes, quorum } = JSON.parse((await run(cluster, "status", "--json")).out);
    expect(quorum.voters).toBe(3);
    expect(nodes.length).toBe(3);
    const inspected = await run(cluster, "inspect", "raft", "--once", "--tail", "100");
    expect(inspected.out).toMatch(/leader\.serving in term \d+: won term \d+ with 2 of 3 votes/);
  }));

test("without a quorum, the CLI exits 1 if nothing happened and 4 if unknown", () =>
  withCluster({}, async (cluster) => {
    const [survivor, ...others] = cluster.nodes;
    if (survivor === undefined) throw new Error("expected three nodes");
    await run(cluster, "set", "name", "before");
    await cluster.caughtUp();
    for (const node of others) await node.kill();
    // The surviving node reports that there is no leader.
    const refused = await eventually("a refusal", EVENT_MS_MAX, async () => {
      const end = await run(cluster, "set", "name", "x", "--timeout", "3s", "--json");
      return end.code === 1 ? end : null;
    });
    expect(JSON.parse(refused.err)).toMatchObject({ outcome: "not_applied", retryable: true });
    expect(await run(cluster, "get", "name", "--stale")).toMatchObject({ code: 0, out: "before" });
    const why = await run(cluster, "why");
    expect(why.code).toBe(0);
    expect(why.out).toContain("2 voters needed, 1 reachable");
    survivor.signal("SIGSTOP");
    const unknown = await run(cluster, "set", "name", "y", "--as", "text", "--timeout", "1s");
    survivor.signal("SIGCONT");
    expect(unknown.code).toBe(4);
    expect(unknown.err).toContain("--idempotency-key");
  }));

test("a closed pipe and Ctrl-C are not reported as failures", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const long = new Uint8Array(500_000).fill(0x78);
    for (const key of ["a", "b", "c"]) await balsa(cluster.nodes, ["set", key, "-"], long);
    const piped = Bun.spawn(
      ["bash", "-c", `${EXECUTABLE} list | head -c 1; echo; echo "\${PIPESTATUS[0]}"`],
      { cwd: projectRoot, env: environmentOf(cluster.nodes), stdout: "pipe", stderr: "pipe" },
    );
    expect(await new Response(piped.stdout).text()).toBe("K\n0\n");
    expect(await new Response(piped.stderr).text()).toBe("");
    for (const args of [["status", "--watch", "100ms"], ["inspect"]]) {
      const child = spawnBalsa(cluster.nodes, args);
      expect(await firstOutput(child)).not.toBe("");
      child.kill("SIGINT");
      expect(await child.exited).toBe(0);
      expect(await new Response(child.stderr).text()).toBe("");
    }
    const reading = spawnBalsa(cluster.nodes, ["set", "name", "-"], new Uint8Array());
    expect(await reading.exited).toBe(0);
  }));

test("a closed pipe neither stops a command that writes nor hides its failure", () =>
  withCluster({ size: 1 }, async (cluster) => {
    /** Runs a command whose standard output or error is a pipe that has no reader. */
    const withClosedPipe = (descriptor: 1 | 2, args: string) => {
      const script = `exec 3> >(:); wait $!; ${EXECUTABLE} ${args} ${descriptor}>&3`;
      const env = environmentOf(cluster.nodes);
      return Bun.spawn(["bash", "-c", script], { cwd: projectRoot, env }).exited;
    };
    for (const value of ["good", "bad", "later"]) await run(cluster, "set", "key", value);
    const rollback = "rollback --prefix key --to-revision 1 --from-revision 2 --yes";
    expect(await withClosedPipe(1, rollback)).toBe(1);
    expect(await withClosedPipe(2, "get missing")).toBe(3);
  }));

test("the CLI reports a failure if its output cannot be written", async () => {
  const full = Bun.spawn(["bash", "-c", `${EXECUTABLE} --version > /dev/full; echo $?`], {
    cwd: projectRoot,
    env: cleanEnvironment(),
    stdout: "pipe",
    stderr: "pipe",
  });
  expect(await new Response(full.stdout).text()).toBe("1\n");
  expect(await new Response(full.stderr).text()).toMatch(/^balsa: cannot write .*no space left/);
});

test("the CLI restores a cluster from its own backup", () =>
  withCluster({ size: 1 }, async (cluster) => {
    await run(cluster, "set", "name", "balsa");
    const file = join(cluster.folder, "balsa.backup");
    expect(await run(cluster, "backup", file)).toMatchObject({ code: 0 });
    expect(await run(cluster, "backup", file)).toMatchObject({ code: 2 });
    const [api, peer] = [freePort(), freePort()];
    const flags = ["--id", "1", "--cluster", `1=127.0.0.1:${peer}`, "--api", `127.0.0.1:${api}`];
    const data = ["--data", join(cluster.folder, "restored")];
    const restored = spawnBalsa([], ["restore", file, ...flags, ...data]);
    try {
      const got = await eventually("the restored node", EVENT_MS_MAX, async () => {
        const end = await run(cluster, "get", "name", "--endpoints", `127.0.0.1:${api}`);
        return end.code === 0 ? end : null;
      });
      expect(got.out).toBe("balsa");
    } finally {
      // Under a runner, Ctrl-C arrives twice. The shutdown must still be graceful.
      restored.kill("SIGINT");
      restored.kill("SIGINT");
      expect(await restored.exited).toBe(0);
    }
  }));

test("the main command provides the node's flags, errors and completion", async () => {
  expect(await balsa([], ["serve", "--nope"])).toMatchObject({
    code: 2,
    err: expect.stringContaining("there is no flag --nope"),
  });
  expect(await balsa([], ["recover"])).toMatchObject({
    code: 2,
    err: expect.stringContaining("--data is missing"),
  });
  expect((await balsa([], ["serve", "--help"])).out).toContain("--heartbeat-interval");
  expect((await balsa([], ["complete", "--", "mem"])).out).toStartWith("members\t");
  for (const shell of ["bash", "zsh", "fish"]) {
    const { code, out } = await balsa([], ["completion", shell]);
    expect({ shell, code }).toEqual({ shell, code: 0 });
    expect(out).toContain("balsa complete --");
  }
});
