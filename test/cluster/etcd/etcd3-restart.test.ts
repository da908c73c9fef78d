/** Runs the npm client `etcd3` with the option that docs/reference/etcd.md advises. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { readPage } from "../../support/markdown";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

const option = /`(faultHandling: .*?)`/.exec(readPage("docs/reference/etcd.md"))?.[1];
const address = `127.0.0.1:${freePort()}`;

/** It keeps a watch open, and prints the outcome of each write. */
const PROGRAM = `
  import { Etcd3 } from "etcd3";
  const auth = { username: "app", password: "app-password" };
  const client = new Etcd3({ hosts: "${address}", auth, ${option} });
  (await client.watch().key("key").create()).on("error", () => {});
  const write = () => client.put("key").value("1").then(() => "written", () => "failed");
  setInterval(async () => console.log(await write()), 100);`;

test.skipIf(!hasPrograms({ node: "nodejs" }))(
  "etcd3 with a password writes again after a node restarts",
  () =>
    withCluster({ size: 1, flags: ["--etcd", address] }, async (cluster) => {
      const add = ["auth", "add", "app", "--read", "key", "--write", "key", "--password"];
      expect((await balsa(cluster.nodes, add, Buffer.from("app-password"))).code).toBe(0);
      expect((await balsa(cluster.nodes, ["auth", "enable"])).code).toBe(0);
      const log = join(cluster.folder, "etcd3.log");
      await using _program = Bun.spawn(["node", "--input-type=module", "-e", PROGRAM], {
        cwd: projectRoot,
        stdout: Bun.file(log),
      });
      const prints = (pattern: RegExp) =>
        eventually(`${pattern}`, EVENT_MS_MAX, async () =>
          pattern.test(await Bun.file(log).text()) ? true : null,
        );
      await prints(/written/);
      await cluster.node(1).kill();
      // The default circuit breaker opens after three failures.
      await prints(/(failed\n){5}/);
      cluster.restarted(cluster.node(1), {});
      await prints(/failed\n(written\n){5}/);
    }),
  4 * EVENT_MS_MAX,
);
