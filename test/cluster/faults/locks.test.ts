/** Tests what happens to the command and to the lock when a `balsa lock` process dies. */
import { expect, test } from "bun:test";
import { realMs } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { balsa, spawnBalsa } from "../harness/command";
import { isTimed } from "../harness/timing";

/** Only the holder that crashes has this TTL, because a busy machine could not always renew it. */
const TTL_MS = 2_000;
/** Time for a node to expire a lease and for a busy machine to start a program. */
const SLACK_MS = 4_000;

test("balsa lock is exclusive, forwards signals and is released after a crash", () =>
  withCluster({}, async ({ nodes }) => {
    const run = (script: string, ...flags: readonly string[]) =>
      spawnBalsa(nodes, ["lock", "job", ...flags, "--", "sh", "-c", script]);
    const begun = async (child: ReturnType<typeof run>) => {
      const reader = child.stdout.getReader();
      const { value } = await reader.read();
      reader.releaseLock();
      return new TextDecoder().decode(value);
    };

    const first = run('trap "exit 7" TERM; echo "$BALSA_LOCK_TOKEN"; while :; do sleep 0.1; done');
    const token = Number(await begun(first));
    expect(token).toBeGreaterThan(0);
    const refused = await balsa(nodes, ["lock", "job", "--wait", "0ms", "--", "echo", "mine"]);
    first.kill("SIGTERM");
    const holderErrors = `the holder printed: ${await new Response(first.stderr).text()}`;
    expect(refused, holderErrors).toMatchObject({ code: 1, out: "" });
    expect(await first.exited).toBe(7);

    const crashed = run('echo "$BALSA_LOCK_TOKEN"; sleep 60', "--ttl", `${TTL_MS}ms`);
    const second = Number(await begun(crashed));
    expect(second).toBeGreaterThan(token);
    crashed.kill("SIGKILL");
    const killedMs = performance.now();
    const next = await balsa(nodes, ["lock", "job", "--", "sh", "-c", 'echo "$BALSA_LOCK_TOKEN"']);
    expect(next.code).toBe(0);
    expect(Number(next.out)).toBeGreaterThan(second);
    if (isTimed) expect(performance.now() - killedMs).toBeLessThan(TTL_MS + realMs(SLACK_MS));

    const lost = run("echo begun; while :; do sleep 0.1; done");
    await begun(lost);
    const { out } = await balsa(nodes, ["lease", "--json"]);
    for (const { lease } of JSON.parse(out).items) await balsa(nodes, ["lease", "revoke", lease]);
    expect(await lost.exited).toBe(1);
    expect(await new Response(lost.stderr).text()).toContain("lease");
  }));
