/** `balsa lock` with a real node: what its command inherits, and when it is killed. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { hasPrograms } from "../../support/requirements";
import { withCluster } from "../harness/cluster";
import { environmentOf, spawnBalsa } from "../harness/command";
import { isTimed } from "../harness/timing";

const LAUNCHER = join(projectRoot, "src/balsa.sh");
const project = mkdtempSync(join(tmpdir(), "balsa-project-"));
afterAll(() => rmSync(project, { recursive: true }));

function bash(script) {
  const env = { PATH: process.env.PATH };
  const { stderr, stdout } = Bun.spawnSync(["bash", "-c", script], { cwd: project, env });
  return `${stdout.toString("latin1")}${stderr}`;
}

test.skipIf(!hasPrograms({ flock: "util-linux" }))(
  "the locked command inherits the same environment as under flock",
  () =>
    withCluster({ size: 1 }, async ({ nodes }) => {
      const files = {
        ".env": `NODES=${environmentOf(nodes).BALSA_ENDPOINTS}\nBALSA_ENDPOINTS=$NODES\nA='x$y'`,
        ".env.local": "HTTP_PROXY=http://127.0.0.1:1\n",
        "bunfig.toml": 'preload = ["./preload.ts"]',
        "preload.ts": 'console.log("preloaded")',
        "tsconfig.json": '{"compilerOptions":{"useDefineForClassFields":false}}',
      };
      for (const [name, text] of Object.entries(files)) writeFileSync(join(project, name), text);
      const under = (runner, command) =>
        bash(`f() { :; }; export -f f; ulimit -Sn 500
          env -u _ a.b=1 source=mine LATIN=$'\\xe9' LONG=$(printf %0100000d 1) \\
            BUN_OPTIONS="--preload ./preload.ts" ${runner} ${command} 7<.env | cat`);
      const [balsa, flock] = [`${LAUNCHER} lock job --`, "flock --close .env"];
      const added = /^BALSA_LOCK_(KEY|TOKEN)=.*\n/gm;
      const environment = under(balsa, "env");
      expect(environment.match(added)).toHaveLength(2);
      expect(environment.replace(added, "")).toBe(under(flock, "env"));
      const rest = `sh -c 'ulimit -a; ls /proc/$$/fd; grep flags /proc/$$/fdinfo/1; cat <&7'`;
      expect(under(balsa, rest)).toBe(under(flock, rest));
    }),
);

test("a command that ignores SIGTERM is dead before its lease can expire", () =>
  withCluster({ size: 1 }, async ({ nodes }) => {
    const script = 'trap "" TERM; echo started; sleep 30; echo survived';
    const holder = spawnBalsa(nodes, ["lock", "job", "--ttl", "4s", "--", "sh", "-c", script]);
    const reader = holder.stdout.getReader();
    await reader.read();
    nodes[0].signal("SIGSTOP");
    const cutAtMs = performance.now();
    const children = `/proc/${holder.pid}/task/${holder.pid}/children`;
    const shell = (await Bun.file(children).text()).trim().split(" ").at(-1);
    while (await Bun.file(`/proc/${shell}/stat`).exists()) await Bun.sleep(10);
    const livedMs = performance.now() - cutAtMs;
    nodes[0].signal("SIGCONT");
    if (isTimed) expect(livedMs).toBeLessThan(4_000);
    // The pipe closes when balsa and every process of the command have exited.
    expect((await reader.read()).done).toBe(true);
    expect(await holder.exited).toBe(1);
  }));
