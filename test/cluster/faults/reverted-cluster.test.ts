/** All machines are reverted to cold copies, but two start before the third is reverted. */
import { expect, test } from "bun:test";
import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ROLLBACK_FILE } from "../../../src/store/directory/damage-records";
import { projectRoot } from "../../architecture/source";
import { runProgram } from "../../support/run-program";
import { NamedNodes } from "../harness/named-nodes";
import { balsaCommand } from "../harness/node-process";

const ADVICE = /run `balsa (recover [^`]+)` on c/;

async function revertAndRecover(nodes: NamedNodes): Promise<void> {
  const dataOf = (name: string) => join(nodes.folder, name);
  const revert = (name: string) => {
    rmSync(dataOf(name), { recursive: true });
    renameSync(`${dataOf(name)}.copy`, dataOf(name));
  };
  const why = async (name: string) => {
    await nodes.logs(name, "no majority can vote");
    return (await fetch(`${nodes.urlOf(name)}/v1/why`)).text();
  };
  nodes.start("abc");
  await nodes.settled("abc");
  await nodes.client("abc").set("key", "kept");
  await nodes.client("c").get("key");
  await nodes.stop("abc");
  for (const name of "abc") cpSync(dataOf(name), `${dataOf(name)}.copy`, { recursive: true });
  nodes.start("abc");
  await nodes.settled("abc");
  await nodes.stop("ab");
  for (const name of "ab") {
    revert(name);
    nodes.start(name, "abc");
    await nodes.logs(name, "its data is damaged");
  }
  await nodes.stop("abc");
  revert("c");
  nodes.start("abc");

  const command = ADVICE.exec(await why("c"))?.[1] ?? expect.unreachable();
  for (const name of "ab") {
    expect(await why(name)).toMatch(ADVICE);
    expect(existsSync(join(dataOf(name), ROLLBACK_FILE))).toBe(true);
  }
  await nodes.stop("c");
  await runProgram([...balsaCommand(), ...command.split(" ")], { cwd: projectRoot });
  nodes.start("c", "abc");
  await nodes.settled("abc");
  for (const name of "abc") expect((await nodes.client(name).get("key"))?.value).toBe("kept");
}

test(
  "every node names the command that continues",
  () => NamedNodes.run(revertAndRecover),
  200_000,
);
