/**
 * Real named nodes replace themselves after damage, as "Damaged data" in docs/operations/storage.md
 * says.
 */
import { expect, test } from "bun:test";
import { cpSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { runProgram } from "../../support/run-program";
import { NamedNodes } from "../harness/named-nodes";
import { balsaCommand } from "../harness/node-process";

const namedTest = (title: string, play: (nodes: NamedNodes) => Promise<void>) =>
  test(title, () => NamedNodes.run(play), 200_000);

async function found(nodes: NamedNodes): Promise<string> {
  nodes.start("abc");
  await nodes.settled("abc");
  await nodes.client("abc").set("key", "kept");
  return join(nodes.folder, "c");
}

async function expectReplacement(nodes: NamedNodes, id: number): Promise<void> {
  await nodes.logs("c", `joining the cluster as node ${id}`);
  const { members } = await nodes.settled("abc");
  expect(members.find(({ name }) => name === "c")?.id).toBe(id);
  expect((await nodes.client("c").get("key"))?.value).toBe("kept");
}

namedTest(
  "a corrupt node replaces itself, and warns until its records are deleted",
  async (nodes) => {
    const data = await found(nodes);
    const read = async (path: string) => (await fetch(nodes.urlOf("c") + path)).text();
    for (const [at, prefix] of ["log-", "identity"].entries()) {
      await nodes.corrupt("c", prefix);
      nodes.start("c", "abc");
      await expectReplacement(nodes, 4 + at);
    }
    expect(readdirSync(data)).toContain("removed-identity.balsa");
    expect(await read("/v1/why")).toContain("files are set aside (kept-* and removed-*)");
    expect(await read("/v1/why")).toContain("this node replaced itself");
    expect(await read("/metrics")).toContain("\nbalsa_recent_self_replacements 2\n");
    nodes.clearDamageRecords("c");
    expect(await read("/v1/why")).not.toContain("this node replaced itself");
    expect(await read("/metrics")).toContain("\nbalsa_recent_self_replacements 0\n");
  },
);

namedTest("a rolled-back node replaces itself", async (nodes) => {
  const data = await found(nodes);
  await nodes.stop("c");
  cpSync(data, `${data}.earlier`, { recursive: true });
  nodes.start("c", "abc");
  await nodes.settled("abc");
  await nodes.stop("c");
  rmSync(data, { recursive: true });
  renameSync(`${data}.earlier`, data);
  nodes.start("c", "abc");
  await expectReplacement(nodes, 4);
  expect(readdirSync(data)).toContain("removed-rolled-back.balsa");
});

namedTest("recovery accepts a directory that is marked as rolled back", async (nodes) => {
  const data = await found(nodes);
  await nodes.client("c").get("key");
  await nodes.stop("abc");
  writeFileSync(join(data, "rolled-back.balsa"), "");
  const recover = [...balsaCommand(), "recover", "--data", data, "--yes"];
  await runProgram(recover, { cwd: projectRoot });
  nodes.start("c", "abc");
  await nodes.ready("c");
  expect((await nodes.client("c").get("key"))?.value).toBe("kept");
});
