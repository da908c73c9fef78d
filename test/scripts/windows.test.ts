/** cmd.exe cannot run shell scripts or set a variable for one command. See `exec.cmd`. */
import { expect, test } from "bun:test";
import { scripts } from "../../package.json";
import { DevFolder } from "../cluster/harness/dev-folder";
import { readPage } from "../support/markdown";

const entries = Object.entries(scripts);

test("every script starts with a command that cmd.exe finds", () => {
  expect(entries.filter(([, line]) => !/^(exec|bun|tsc|biome) /.test(line))).toEqual([]);
});

test("exec.cmd is silent for exactly the scripts that have an alternative", () => {
  const silent = readPage("exec.cmd").match(/(?<="%npm_lifecycle_event%"==")[^"]+/g);
  expect(silent).toEqual(entries.filter(([, line]) => line.includes("||")).map(([name]) => name));
});

test.each(["prepare", "build"] as const)("%s never runs its alternative in sh", async (name) => {
  await using folder = new DevFolder();
  await folder.run("echo 'exit 7' >scripts/bun.sh && chmod +x scripts/bun.sh");
  expect(await folder.run(`(npm_command=install; ${scripts[name]}) 2>&1; echo $?`)).toBe("7");
});
