/** No process of a `balsa lock` command may outlive the lock. */

import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../support/until";
import { linux, running, start, supervise, WORKER } from "./lock-command-setup";

const folder = mkdtempSync(join(tmpdir(), "balsa-lock-"));
afterAll(() => rmSync(folder, { recursive: true }));

linux("SIGTERM reaches the program that a script with a trap waits for", async () => {
  const { pids, supervisor } = await start(`trap "exit 3" TERM; ${WORKER}; :`, 1);
  supervisor.kill("SIGTERM");
  expect(await supervisor.exited).toBe(3);
  expect(running(pids)).toEqual([]);
});

for (const [name, code] of [
  ["SIGHUP", 129],
  ["SIGALRM", 142],
]) {
  linux(`${name} is forwarded, and daemons exit before the lock is released`, async () => {
    const { pids, supervisor } = await start(`(setsid ${WORKER} &); ${WORKER}; :`, 2);
    supervisor.kill(name);
    expect(await supervisor.exited).toBe(code);
    expect(running(pids)).toEqual([]);
  });
}

linux("a command that exits by itself leaves only detached processes behind", async () => {
  const script = `setsid ${WORKER} & until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.01; done
    sleep 30 & echo $!`;
  const { pids, supervisor } = await start(script, 2);
  expect(await supervisor.exited).toBe(0);
  expect(running(pids)).toEqual([pids[0]]);
  process.kill(pids[0]);
  expect(Bun.stripANSI(await supervisor.stderr.text())).toBe(`left ${pids[1]}\n`);
});

linux("orphans that exit do not remain as zombies", async () => {
  const { pids, supervisor } = await start("(sleep 0.05 & echo $!); exec sleep 30", 1);
  await until(() => !existsSync(`/proc/${pids[0]}`));
  supervisor.stdin.end();
  expect(await supervisor.exited).toBe(143);
});

test("a script without #! runs in a shell, and a missing program is an error", async () => {
  writeFileSync(join(folder, "plain"), "exit $1\n", { mode: 0o755 });
  expect(await supervise([join(folder, "plain"), "6"]).exited).toBe(6);
  const missing = await supervise([join(folder, "missing")]).stderr.text();
  expect(missing).toContain("missing cannot be run: there is no such program");
});

test("does not start the command on a lease that has run out unnoticed", async () => {
  const supervisor = supervise(["echo", "started"], 0);
  expect([await supervisor.exited, await supervisor.stdout.text()]).toEqual([1, ""]);
});
