/**
 * The steps of upgrades.md that need another program or a wrong clock. `procedures` has the others,
 * in `program-steps` and `operator-steps`.
 */
import { describe, expect, test } from "bun:test";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Keyv6 from "keyv";
import { createClient } from "../../../src/client";
import { KeyvBalsa } from "../../../src/client/drivers/keyv";
import { projectRoot } from "../../architecture/source";
import releasedEntries from "../../client/drivers/keyv-released.json";
import { Keyv5 } from "../../client/drivers/keyv5";
import { PREVIOUS_RELEASE } from "../../released/releases";
import { readPage } from "../../support/markdown";
import { hasPrograms } from "../../support/requirements";
import { runProgram } from "../../support/run-program";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { until } from "../../support/until";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { hasVersion } from "../harness/earlier-version";
import { freePort } from "../harness/ports";
import { hasPrometheus, Prometheus } from "../harness/prometheus";
import { HOUR_MS } from "./procedures/application";
import { checkOut } from "./procedures/previous-release";

const POLLING = { intervalMs: 100, retriesErrors: true };

const optionsOf = ({ nodes }: Cluster) => ({
  endpoints: nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`),
  timeoutMs: EVENT_MS_MAX,
});

async function upgrade(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) {
    await node.stop();
    await cluster.writable([cluster.restarted(node, { version: undefined })]);
  }
}

describe.skipIf(!hasVersion(PREVIOUS_RELEASE))("from the last release", () => {
  test("Keyv's old entries are moved, and a cache gets a namespace", async () => {
    using released = checkOut();
    await withCluster({ size: 1, version: released.folder }, async (cluster) => {
      const old = await import(`${released.folder}/src/client/index.ts`);
      const { KeyvBalsa: OldStore } = await import(`${released.folder}/src/client/drivers/keyv.ts`);
      const [oldClient, client] = [old, { createClient }].map((release) =>
        release.createClient(optionsOf(cluster)),
      );
      for (const { key, value } of releasedEntries["0.3.0"]) await oldClient.set(key, value);
      const readPages = (store) =>
        new Keyv5(store, { namespace: "pages", useKeyPrefix: false }).get(["home", "post:7"]);
      const pages = ["page home", "page post:7"];
      expect(await readPages(new OldStore({ client: oldClient }))).toEqual(pages);
      await new Keyv6(new OldStore({ client: oldClient, prefix: "six/" })).set("a::b", 1);

      await upgrade(cluster);
      expect(await readPages(new KeyvBalsa({ client }))).toEqual([undefined, undefined]);
      const page = readPage("docs/operations/older-releases.md");
      const [, migration] = /example: keyv migration\n(.*?)```/s.exec(page);
      const script = join(cluster.folder, "migration.ts");
      writeFileSync(script, `export default async (client) => {\n${migration}};`);
      await (await import(script)).default(client);
      expect(await readPages(new KeyvBalsa({ client }))).toEqual(pages);

      const openCache = (options = {}) =>
        new Keyv6(new KeyvBalsa({ client, prefix: "six/" }), options);
      await expect(openCache().clear()).rejects.toThrow("give this cache a namespace");
      const cache = openCache({ namespace: "cache" });
      expect(await cache.get("a::b")).toBeUndefined();
      await cache.set("a::b", 2);
      await cache.clear();
      expect([await cache.get("a::b"), await openCache().get("a::b")]).toEqual([undefined, 1]);
    });
  });

  test.skipIf(!hasPrograms({ node: "nodejs" }))(
    "a deadline ends etcd's waiting writes",
    async () => {
      using released = checkOut();
      const ports = [freePort(), freePort()];
      const flagsOf = (id: number) => ["--etcd", `127.0.0.1:${ports[id - 1]}`];
      const flags = ["--election-timeout", "10s"];
      await withCluster({ size: 2, version: released.folder, flags, flagsOf }, async (cluster) => {
        /** Returns the errors of a burst of writes that the leader cannot commit. */
        const sendBurst = async () => {
          const leader = await cluster.leader();
          const [follower] = cluster.others(leader);
          const program = `
          import { Etcd3 } from "etcd3";
          const withoutRetries = { execute: async (call) => call() };
          const faultHandling = { host: () => withoutRetries, global: withoutRetries };
          const client = new Etcd3({ hosts: "127.0.0.1:${ports[leader.id - 1]}", faultHandling });
          const [value, deadline] = [Buffer.alloc(500_000), Date.now() + 8_000];
          const writes = Array.from({ length: 100 }, () =>
            client.put("key").value(value).options({ deadline }).exec(),
          );
          const results = await Promise.allSettled(writes);
          const errors = results.map(({ reason }) => reason?.message.slice(0, 80));
          console.log([...new Set(errors)].join("\\n"));
          process.exit();`;
          follower.signal("SIGSTOP");
          const command = ["node", "--input-type=module", "-e", program];
          const { stderr, stdout } = await runProgram(command, { cwd: projectRoot });
          follower.signal("SIGCONT");
          return stdout + stderr;
        };
        expect(await sendBurst()).toContain("too many requests");
        await upgrade(cluster);
        const errors = await sendBurst();
        expect(errors).toContain("DEADLINE_EXCEEDED");
        expect(errors).not.toContain("too many requests");
      });
    },
  );

  test.skipIf(!hasPrometheus)("the new alert rules report only the missing backups", async () => {
    using released = checkOut();
    const flags = ["--election-timeout", "3s"];
    await withCluster({ version: released.folder, flags }, async (cluster) => {
      await using prometheus = await Prometheus.scraping(
        cluster.nodes.map(({ apiPort }) => apiPort),
      );
      await upgrade(cluster);
      await until(async () => {
        const series = await prometheus.query("ALERTS");
        const names = series.map(({ metric }) => `${metric.alertname} ${metric.alertstate}`);
        expect(names).toEqual(Array(3).fill("BalsaBackupNotScheduled firing"));
        return true;
      }, POLLING);
    });
  });

  test("data from a wrong clock needs a copy of its backup, or --force", async () => {
    using released = checkOut();
    const entry = join(released.folder, "src/balsa.ts");
    const clock = `const { now } = Date; Date.now = () => now() + ${72 * HOUR_MS};`;
    writeFileSync(entry, readFileSync(entry, "utf8").replace("\n", `\n${clock}\n`));
    const flags = (folder: string) => [
      "--backup-to",
      join(folder, "backups"),
      "--backup-every",
      "1s",
    ];
    await withCluster({ size: 1, version: released.folder, flags }, async (cluster) => {
      const restart = async (options) => {
        await cluster.node(1).kill();
        return cluster.restarted(cluster.node(1), { version: undefined, flags: [], ...options });
      };
      const expectKept = async () =>
        expect((await createClient(optionsOf(cluster)).get("key")).value).toBe("kept");
      const client = createClient(optionsOf(cluster));
      const { lease } = await client.leases.grant(HOUR_MS);
      const request = { method: "POST", body: JSON.stringify({ lease }) };
      const [endpoint] = optionsOf(cluster).endpoints;
      expect((await fetch(`http://${endpoint}/v1/locks/lock`, request)).status).toBe(200);
      const { revision } = await client.set("key", "kept");
      const folder = join(cluster.folder, "backups");
      const isNew = (name: string) => name.includes(`-r${revision}-`) && name.endsWith(".backup");
      const backup = join(folder, await until(() => readdirSync(folder).find(isNew), POLLING));

      await cluster.node(1).stop();
      const recover = ["recover", "--data", cluster.node(1).options.dataDirectory, "--yes"];
      const refusal = await balsa([], recover);
      expect(refusal.code).toBe(2);
      expect(refusal.out + refusal.err).toContain("set the clock");
      expect((await balsa([], [...recover, "--force"])).code).toBe(0);
      await restart({});
      await expectKept();
      const renewal = createClient(optionsOf(cluster)).leases.renew(lease);
      await expect(renewal).rejects.toMatchObject({ code: "lease_not_found" });

      const dataDirectory = join(cluster.folder, "restored");
      const refused = await restart({ command: ["restore", backup], dataDirectory });
      expect(await refused.exitCode(EVENT_MS_MAX)).toBe(2);
      expect(refused.log()).toContain("to another name");
      const copy = join(cluster.folder, "copy.backup");
      writeFileSync(copy, readFileSync(backup));
      await restart({ command: ["restore", copy] });
      await expectKept();
    });
  });
});
