/** A named node never gives up data that it has not opened itself. */
import { expect, test } from "bun:test";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { NamedNodes } from "../harness/named-nodes";

async function mountLate(nodes: NamedNodes): Promise<void> {
  nodes.start("z");
  await nodes.ready("z");
  await nodes.stop("z");
  nodes.start("a", "ab");
  await nodes.logs("a", "waiting to become a member");
  cpSync(join(nodes.folder, "z"), join(nodes.folder, "a"), { recursive: true });
  nodes.start("b", "ab");
  expect(await nodes.node("a").exitCode(EVENT_MS_MAX)).toBe(2);
  // The node notices the data while it waits, or at the latest when it is about to found a cluster.
  expect(nodes.node("a").log()).toMatch(/belongs to z, not to a|was empty when this node started/);
  const identityOf = (name: string) => readFileSync(join(nodes.folder, name, "identity.balsa"));
  expect(identityOf("a")).toEqual(identityOf("z"));
}

test(
  "data that appears while a node waits stays in place",
  () => NamedNodes.run(mountLate),
  200_000,
);
