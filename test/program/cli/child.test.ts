/** Commands that run while a lock is held, in processes of their own. */
import { expect, test } from "bun:test";
import { join } from "node:path";

const CHILD = join(import.meta.dir, "../../../src/program/cli/child");

/** Runs a shell script with `runChild`, in a process launched by `starter`. */
async function runScript(script, starter = []) {
  const program = `
    import { runChild } from ${JSON.stringify(CHILD)};
    const { signal } = new AbortController();
    const code = await runChild(["sh", "-c", process.argv[1]], { signal, variables: {} });
    console.log("over");
    process.exit(code);`;
  const command = [...starter, process.execPath, "-e", program, script];
  const child = Bun.spawn(command, { stdin: "ignore", stdout: "pipe", stderr: "ignore" });
  return { output: await new Response(child.stdout).text(), code: await child.exited };
}

test("forwards SIGHUP to the command, except under nohup", async () => {
  const script = "kill -HUP $PPID; sleep 0.1; kill -HUP $$; echo alive; exit 7";
  const [plain, ignoring] = await Promise.all([
    runScript(script),
    runScript(script, ["sh", "-c", 'trap "" HUP; exec "$@"', "sh"]),
  ]);
  expect(plain).toEqual({ output: "over\n", code: 129 });
  expect(ignoring).toEqual({ output: "alive\nover\n", code: 7 });
});

test("a signal terminates a script's children before runChild returns", async () => {
  const script = `
    (trap "sleep 0.1; echo tidied; exit" TERM; kill -TERM $PPID; sleep 3) &
    wait`;
  expect(await runScript(script)).toEqual({ output: "tidied\nover\n", code: 143 });
});
