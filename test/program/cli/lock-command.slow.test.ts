/** The slow cases of `lock-command.test.ts`. */

import { afterAll, expect } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../support/until";
import { CHILD, linux, running, start, WORKER } from "./lock-command-setup";

const folder = mkdtempSync(join(tmpdir(), "balsa-lock-"));
afterAll(() => rmSync(folder, { recursive: true }));

linux("a lost lock kills children, orphans and daemons that ignore SIGTERM", async () => {
  const script = `trap "" TERM; (${WORKER} &); (setsid ${WORKER} &); echo $$; ${WORKER}; :`;
  const { pids, supervisor } = await start(script, 4);
  supervisor.stdin.end();
  expect(await supervisor.exited).toBe(137);
  expect(running(pids)).toEqual([]);
});

for (const name of ["SIGVTALRM", "SIGKILL"]) {
  linux(`the watchdog kills the command when balsa dies of ${name}`, async () => {
    const { pids, supervisor } = await start(`sleep 0.3; echo $$; ${WORKER}; :`, 2);
    supervisor.kill(name);
    await until(() => running(pids).length === 0);
    await supervisor.exited;
    expect(supervisor.signalCode).toBe(name);
  });
}

linux("on a terminal, the command gets each SIGINT and SIGQUIT once, from any sender", async () => {
  const command = `
    for (const name of ["SIGINT", "SIGQUIT"]) process.on(name, () => console.log("<" + name + ">"));
    setInterval(() => {}, 1_000);
    console.log("<ready>");`;
  const program = `
    import { runChild } from ${JSON.stringify(CHILD)};
    const options = { signal: new AbortController().signal, variables: {} };
    process.exit(await runChild(${JSON.stringify([process.execPath, "-e", command])}, options));`;
  let text = "";
  const printed = () => text.match(/(?<=<)\w+(?=>)/g) ?? [];
  const supervisor = Bun.spawn([process.execPath, "-e", program], {
    terminal: { data: (_, bytes) => (text += Buffer.from(bytes)) },
  });
  const steps = [
    () => supervisor.terminal.write("\x03"),
    () => supervisor.kill("SIGINT"),
    () => supervisor.terminal.write("\x1c"),
    () => supervisor.kill("SIGQUIT"),
    () => supervisor.kill("SIGTERM"),
  ];
  for (const [index, step] of steps.entries()) {
    await until(() => printed().length > index);
    // Time for a duplicate to show, and for the supervisor to handle the previous signal.
    await Bun.sleep(150);
    step();
  }
  expect(await supervisor.exited).toBe(143);
  supervisor.terminal.close();
  expect(printed()).toEqual(["ready", "SIGINT", "SIGINT", "SIGQUIT", "SIGQUIT"]);
});
