/** No process of a `balsa lock` command may outlive the lock. */
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { requires } from "../../support/requirements";
import { until } from "../../support/until";

const CHILD = join(import.meta.dir, "../../../src/program/cli/child");
const folder = mkdtempSync(join(tmpdir(), "balsa-lock-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** Supervises `command`. Closing standard input simulates the loss of the lock. */
function supervise(command, remainingMs = 1_000) {
  const program = `
    import { runChild } from ${JSON.stringify(CHILD)};
    const lost = new AbortController();
    Bun.stdin.text().then(() => lost.abort());
    const options = { signal: lost.signal, variables: {}, remainingMs: () => ${remainingMs} };
    options.onLeftovers = (pids) => console.error("left", ...pids);
    process.exit(await runChild(${JSON.stringify(command)}, options));`;
  const streams = { stdin: "pipe", stdout: "pipe", stderr: "pipe" };
  return Bun.spawn([process.execPath, "-e", program], streams);
}

/** Runs a script that prints process ids, and waits until it has printed `count` of them. */
async function start(script, count) {
  const supervisor = supervise(["sh", "-c", script]);
  const reader = supervisor.stdout.getReader();
  let text = "";
  while (text.split("\n").length <= count) {
    const { done, value } = await reader.read();
    if (done) throw new Error(await supervisor.stderr.text());
    text += Buffer.from(value);
  }
  return { supervisor, pids: text.trim().split("\n").map(Number) };
}

function stateOf(pid) {
  try {
    return /\) (\S)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))[1];
  } catch {
    return "Z";
  }
}
const running = (pids) => pids.filter((pid) => stateOf(pid) !== "Z");

const WORKER = "sh -c 'echo $$; exec sleep 30'";
const linux = test.if(requires(existsSync("/proc/self"), "/proc missing"));

linux("a lost lock kills children, orphans and daemons that ignore SIGTERM", async () => {
  const script = `trap "" TERM; (${WORKER} &); (setsid ${WORKER} &); echo $$; ${WORKER}; :`;
  const { pids, supervisor } = await start(script, 4);
  supervisor.stdin.end();
  expect(await supervisor.exited).toBe(137);
  expect(running(pids)).toEqual([]);
});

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

for (const name of ["SIGVTALRM", "SIGKILL"]) {
  linux(`the watchdog kills the command when balsa dies of ${name}`, async () => {
    const { pids, supervisor } = await start(`sleep 0.3; echo $$; ${WORKER}; :`, 2);
    supervisor.kill(name);
    await until(() => running(pids).length === 0);
    await supervisor.exited;
    expect(supervisor.signalCode).toBe(name);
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
