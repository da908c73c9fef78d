/** The restore procedure of docs/operations/backup.md, with the command on that page. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { balsa, spawnBalsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";

const page = readFileSync(join(projectRoot, "docs/operations/backup.md"), "utf8").replaceAll(
  "\\\n",
  "",
);
const command = /^ *balsa (restore [^#\n]+)/m.exec(page)?.[1]?.trim().split(/ +/) ?? [];

test("named nodes restore the latest backup after all disks are lost", () =>
  NamedNodes.run(async (nodes) => {
    const location = join(nodes.folder, "backups");
    const schedule = ["--backup-to", location, "--backup-every", "1s"];
    nodes.flagsOf = () => schedule;
    nodes.start("abc");
    const lost = await nodes.settled("abc");
    const { revision } = await nodes.client("abc").set("key", "kept");
    await eventually("a backup of the key", EVENT_MS_MAX, async () =>
      (await balsa([], ["backup", "list", location])).out.includes(`-r${revision}-`) ? true : null,
    );
    for (const name of "abc") {
      await eventually(`why to report that backup on ${name}`, EVENT_MS_MAX, async () => {
        const { out } = await balsa([], ["why", "--endpoints", nodes.urlOf(name)]);
        const last = `last backup was stored .* ago .* at revision ${revision}; nothing`;
        return new RegExp(last).test(out.replaceAll(/\s+/g, " ")) || null;
      });
    }
    for (const name of "abc") await nodes.wipe(name);

    const restoring = [..."abc"].map((name) => {
      const values: Record<string, string> = {
        restore: location,
        "--backup-to": location,
        "--name": name,
        "--peers": nodes.peersOf("abc"),
        "--api": `127.0.0.1:${nodes.portsOf(name).api}`,
        "--data": join(nodes.folder, "restored", name),
      };
      const args = command.map((word, at) => values[command[at - 1] ?? ""] ?? word);
      return spawnBalsa([], [...args, "--backup-every", "1s"]);
    });
    try {
      expect((await nodes.settled("abc")).cluster_id).not.toBe(lost.cluster_id);
      expect((await nodes.client("abc").get("key"))?.value).toBe("kept");
    } finally {
      for (const child of restoring) child.kill("SIGKILL");
      await Promise.all(restoring.map(({ exited }) => exited));
    }
  }));
