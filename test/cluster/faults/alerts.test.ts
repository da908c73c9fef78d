/**
 * Prometheus scrapes real nodes. Each shipped alert fires when its trouble is caused and clears
 * afterwards, and each query of the shipped dashboard returns data.
 */
import { describe, expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import {
  cpSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { createClient, type Queue } from "../../../src/client";
import { firstReadyPosition } from "../../../src/model/queue/positions";
import { CertificateFolder } from "../../../src/program/cli/certs/folder";
import { COMMIT_FILE, VERSION } from "../../../src/program/process/version";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, STEADY_LEADER, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { eventually, pause } from "../harness/deadline";
import { NamedNodes } from "../harness/named-nodes";
import type { NodeProcess } from "../harness/node-process";
import { hasPrometheus, JOB, Prometheus, readMonitoringFile, WINDOW } from "../harness/prometheus";
import { mayMount, resizeDisk, withSmallDisks } from "../harness/small-disks";
import { bash, faulty, preloading } from "../harness/wrappers";

/** The alerts that each kind of trouble raises. */
const RAISED_BY = {
  lostNode: ["BalsaNodeDown", "BalsaVoterUnreachable", "BalsaFollowerBehind"],
  lostQuorum: ["BalsaNoLeader", "BalsaNodeNotReady", "BalsaRequestsFailing"],
  lostCluster: ["BalsaClusterDown"],
  lostTargets: ["BalsaTargetsMissing"],
  secondFounding: ["BalsaRivalCluster"],
  hungDisk: ["BalsaWritesStalled"],
  transfers: ["BalsaFrequentLeaderChanges"],
  slowDisk: ["BalsaSlowDisk", "BalsaSlowRequests"],
  starvedNode: ["BalsaSlowPeer", "BalsaEventLoopDelayed"],
  tooMuchData: ["BalsaQuotaNearlyFull", "BalsaQuotaFull"],
  memoryLeak: ["BalsaMemoryNearLimit"],
  fullDisk: ["BalsaDiskFull"],
  manyConnections: ["BalsaFileDescriptorsLow"],
  wrongValue: ["BalsaStatesDiffer"],
  lostBackupFolder: ["BalsaBackupFailing", "BalsaBackupTooOld"],
  missingBackupFlag: ["BalsaBackupNotScheduled"],
  shortCertificate: ["BalsaCertificateExpiring"],
  deletedFiles: ["BalsaDataFilesDeleted"],
  damagedDisk: ["BalsaNodeReplacedItself"],
  otherBuild: ["BalsaVersionsDiffer"],
  neglectedQueue: [
    "BalsaQueueStalled",
    "BalsaQueueJobHung",
    "BalsaQueueOrphanedJobs",
    "BalsaQueueDeadLetters",
  ],
} as const;
const ALERTS = Object.values(RAISED_BY).flat();

const LONG_ELECTIONS = ["--election-timeout", "3s"];
const scrape = ({ nodes }: Cluster) => Prometheus.scraping(nodes.map(({ apiPort }) => apiPort));

/** Checks that the alerts are quiet, fire after `cause`, and clear after `cure`. */
async function expectAlerts(
  prometheus: Prometheus,
  names: readonly string[],
  { cause, cure }: { cause(): unknown; cure(): unknown },
): Promise<void> {
  await prometheus.clear(names);
  await cause();
  for (const summary of await prometheus.firing(names)) {
    expect(summary).toMatch(/^[^{<]+\.$/);
  }
  await cure();
  await prometheus.clear(names);
}

/** Repeats `step` in the background until it is disposed of. */
function repeat(step: () => Promise<unknown>): AsyncDisposable {
  let isStopped = false;
  const done = (async () => {
    while (!isStopped) await step();
  })();
  return {
    [Symbol.asyncDispose]() {
      isStopped = true;
      return done;
    },
  };
}

/** Writes and reads a key through the running nodes, whatever the results are. */
const lightLoad = (cluster: Cluster) =>
  repeat(async () => {
    await pause(100);
    if (cluster.running.length === 0) return;
    await cluster.withClient(cluster.inTurn(), async (client) => {
      await client.set("load", Date.now(), { timeoutMs: 2_000 });
      await client.get("load", { timeoutMs: 1_000 });
    });
  });

async function setUntilRejected(cluster: Cluster, node: NodeProcess): Promise<readonly string[]> {
  const keys: string[] = [];
  const value = "x".repeat(128 * 1024);
  await cluster.withClient(node, async (client) => {
    while ((await client.set(`k${keys.length}`, value)).ok) keys.push(`k${keys.length}`);
  });
  return keys;
}

/** Copies the program as an npm package of another commit. Returns its folder. */
function packageOfCommit(folder: string, commit: string): string {
  const root = join(folder, commit);
  mkdirSync(join(root, "dist"), { recursive: true });
  for (const name of ["src", "package.json", "tsconfig.json"]) {
    cpSync(join(projectRoot, name), join(root, name), { recursive: true });
  }
  symlinkSync(join(projectRoot, "node_modules"), join(root, "node_modules"));
  writeFileSync(join(root, COMMIT_FILE), commit);
  return root;
}

test("every shipped alert is tested here and has a section in docs/operations/alerts.md", () => {
  const shipped = readMonitoringFile("alerts.yaml").match(/(?<=- alert: )\w+/g);
  const page = readFileSync(join(projectRoot, "docs/operations/alerts.md"), "utf8");
  expect(shipped?.toSorted()).toEqual(ALERTS.toSorted());
  expect(page.match(/(?<=^### )Balsa\w+/gm)).toEqual(shipped);
});

describe.skipIf(!hasPrometheus)("Prometheus", () => {
  const backups = (folder: string) => [
    "--backup-to",
    join(folder, "backups"),
    "--backup-every",
    "2s",
  ];

  test("has data for the dashboard, and alerts on failed backups", () =>
    withCluster({ flags: backups }, async (cluster) => {
      await using _load = lightLoad(cluster);
      await balsa(cluster.nodes, ["queue", "add", "mail", "ann"]);
      await using prometheus = await scrape(cluster);
      const { panels }: { panels: { targets?: { expr: string }[] }[] } = JSON.parse(
        readMonitoringFile("grafana.json"),
      );
      const queries = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
      expect(queries.length).toBeGreaterThan(20);
      for (const query of queries) {
        const expression = query
          .replaceAll("$job", JOB)
          .replaceAll("$namespace", ".*")
          .replaceAll("$__rate_interval", WINDOW);
        await eventually(`data for ${expression}`, EVENT_MS_MAX, async () => {
          const series = await prometheus.query(expression);
          return series.some(({ value }) => Number.isFinite(Number(value[1]))) || null;
        });
      }
      // A healthy cluster raises no alert at all.
      await prometheus.clear(ALERTS);

      const folder = join(cluster.folder, "backups");
      await expectAlerts(prometheus, RAISED_BY.lostBackupFolder, {
        cause() {
          renameSync(folder, `${folder}.moved`);
          writeFileSync(folder, "not a folder");
        },
        cure() {
          rmSync(folder);
          renameSync(`${folder}.moved`, folder);
        },
      });
    }));

  test("alerts on queues through a failover, and names only those that it may read", () =>
    withCluster({ flags: STEADY_LEADER }, async (cluster) => {
      const endpoints = cluster.nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`);
      const account = { username: "metrics", password: "a password" };
      const named = 'a"b\\c\nd';
      const open = createClient({ endpoints });
      await open.accounts.add({ name: "metrics", password: account.password, read: [`${named}/`] });
      const { token } = (await open.accounts.enable()).administrator;
      const client = createClient({ endpoints, token, timeoutMs: 60_000, onEvent: () => {} });
      const queues = [named, "secret"].map((name) => client.queue(name));
      // No job of this test can run for ten minutes.
      const editRules = (rules: string) => rules.replace(/(running_job_age.*?) > 600/s, "$1 > 3");
      const ports = cluster.nodes.map(({ apiPort }) => apiPort);
      await using prometheus = await Prometheus.scraping(ports, {
        account,
        editRules,
        window: "20s",
      });
      const queueAlerts = async () =>
        (await prometheus.alerts())
          .filter(({ labels, state }) => labels.alertname.includes("Queue") && state === "firing")
          .map(({ activeAt, labels }) => `${labels.alertname} ${labels.queue} ${activeAt}`)
          .sort();

      async function neglect({ name }: Queue) {
        const post = async (path: string, body: object) => {
          const headers = { authorization: `Bearer ${token}` };
          const init = { method: "POST", headers, body: JSON.stringify(body) };
          return (await fetch(`http://${endpoints[0]}/v1/${path}`, init)).json();
        };
        const claim = async (id: string, ttl: string) => {
          await client.queue(name).add(1, { id });
          return (await post("jobs/claim", { queue: name, ttl })).job.claim;
        };
        await post("jobs/fail", { claim: await claim("dead", "1h"), error: "no", dead: true });
        await claim("hung", "1h");
        await claim("orphan", "1s");
        const anHourAgo = firstReadyPosition(0, Date.now() - 3_600_000);
        await client.set(`${name}/jobs/old`, 2);
        await client.set(`${name}/ready/${anHourAgo}/old`, { attempts: 0 });
      }

      await expectAlerts(prometheus, RAISED_BY.neglectedQueue, {
        cause: () => Promise.all(queues.map(neglect)),
        async cure() {
          const before = await eventually("an alert of each kind", EVENT_MS_MAX, async () => {
            const alerts = await queueAlerts();
            return alerts.length === 8 ? alerts : null;
          });
          const names = await prometheus.query("balsa_queue_paused");
          expect(new Set(names.map(({ metric }) => metric.queue))).toEqual(
            new Set([named, undefined]),
          );

          const [{ metric }] = names;
          await cluster.nodes[endpoints.indexOf(metric.instance)].kill();
          await eventually("the old leader's series to expire", EVENT_MS_MAX, async () => {
            await pause(250);
            const old = `last_over_time(balsa_queue_paused{instance="${metric.instance}"}[20s])`;
            return (await prometheus.query(old)).length === 0 || null;
          });
          await pause(1_000);
          expect(await queueAlerts()).toEqual(before);

          for (const queue of queues) {
            await queue.pause();
            for (const id of ["dead", "hung", "orphan"]) await queue.cancel(id);
          }
        },
      });
    }));

  test("alerts on a node that lacks the backup flags of the others", () =>
    withCluster(
      { size: 2, flags: (folder) => ["--backup-to", join(folder, "backups")] },
      async (cluster) => {
        await using prometheus = await scrape(cluster);
        const { flags } = cluster.node(2).options;
        const restartWith = async (flags: readonly string[]) => {
          await cluster.node(2).kill();
          cluster.restarted(cluster.node(2), { flags });
        };
        await expectAlerts(prometheus, RAISED_BY.missingBackupFlag, {
          cause: () => restartWith([]),
          async cure() {
            await eventually("why to report it", EVENT_MS_MAX, async () => {
              const response = await fetch(`http://127.0.0.1:${cluster.node(2).apiPort}/v1/why`);
              return (await response.text()).includes("--backup-to is missing on node 2") || null;
            });
            const { out } = await balsa([cluster.node(2)], ["status"]);
            expect(out).toContain("--backup-to is missing on node 2");
            await restartWith(flags);
          },
        });
      },
    ));

  test("alerts on a lost node, a lost quorum, leader changes and mixed builds", () =>
    withCluster({}, async (cluster) => {
      await using _load = lightLoad(cluster);
      await using prometheus = await scrape(cluster);
      const [first, second] = cluster.others(await cluster.leader());
      if (!first || !second) throw new Error("there are three nodes");
      await expectAlerts(prometheus, RAISED_BY.lostNode, {
        cause: () => first.kill(),
        cure: () =>
          expectAlerts(prometheus, RAISED_BY.lostQuorum, {
            cause: () => second.kill(),
            cure: () => cluster.start(),
          }),
      });

      let transfers: AsyncDisposable | undefined;
      await expectAlerts(prometheus, RAISED_BY.transfers, {
        cause() {
          transfers = repeat(async () => {
            await pause(200);
            const [node] = cluster.others(await cluster.leader());
            const body = { to: node.id };
            await cluster.withClient(node, (client) =>
              client.members("POST", "transfer-leadership", { body }),
            );
          });
        },
        cure: () => transfers?.[Symbol.asyncDispose](),
      }).finally(() => transfers?.[Symbol.asyncDispose]());

      const restartAs = async (version: string | undefined) => {
        await cluster.node(3).kill();
        cluster.restarted(cluster.node(3), { version });
      };
      await expectAlerts(prometheus, RAISED_BY.otherBuild, {
        cause: () => restartAs(packageOfCommit(cluster.folder, "0123456789")),
        async cure() {
          expect(await cluster.status(cluster.node(1))).toMatchObject({
            nodes: [VERSION, VERSION, expect.stringMatching(/\+0123456789$/)].map((version) => ({
              version,
            })),
          });
          await restartAs(undefined);
        },
      });
    }));

  test("alerts on a node that has replaced itself", () =>
    NamedNodes.run(async (nodes) => {
      nodes.start("abc");
      await nodes.settled("abc");
      await using prometheus = await Prometheus.scraping([nodes.portsOf("c").api]);
      await expectAlerts(prometheus, RAISED_BY.damagedDisk, {
        async cause() {
          await nodes.corrupt("c", "identity");
          nodes.start("c", "abc");
        },
        cure: () => nodes.clearDamageRecords("c"),
      });
    }));

  test("alerts on deleted data files, while a backup can still save the data", () =>
    NamedNodes.run(async (nodes) => {
      nodes.start("a");
      await nodes.ready("a");
      await using prometheus = await Prometheus.scraping([nodes.portsOf("a").api]);
      const run = async (...words: string[]) =>
        (await balsa([], [...words, "--endpoints", nodes.urlOf("a")])).out;
      await expectAlerts(prometheus, RAISED_BY.deletedFiles, {
        cause: () => rmSync(join(nodes.folder, "a"), { recursive: true }),
        async cure() {
          expect(await run("why")).toContain("data files were deleted while this node runs");
          expect(await run("backup", join(nodes.folder, "saved"))).toContain("bytes at revision");
          await nodes.stop("a");
          nodes.start("a");
        },
      });
    }));

  test("alerts on a rival cluster, on the loss of all nodes, and on the loss of all targets", () =>
    NamedNodes.run(async (nodes) => {
      nodes.start("a");
      nodes.start("b");
      await using prometheus = await Prometheus.scraping([nodes.portsOf("a").api]);
      await expectAlerts(prometheus, RAISED_BY.secondFounding, {
        async cause() {
          await Promise.all([nodes.ready("a"), nodes.ready("b")]);
          await nodes.stop("a");
          nodes.start("a", "ab");
        },
        async cure() {
          for (const command of ["status", "why"]) {
            const { out } = await balsa([], [command, "--endpoints", nodes.urlOf("a")]);
            expect(out).toMatch(/rival cluster: b at 127\.0\.0\.1:\d+/);
          }
          await nodes.wipe("b");
          nodes.start("b", "ab");
          await nodes.settled("ab");
        },
      });
      await expectAlerts(prometheus, RAISED_BY.lostCluster, {
        cause: () => nodes.stop("ab"),
        cure: () => nodes.start("ab"),
      });
      await expectAlerts(prometheus, RAISED_BY.lostTargets, {
        cause: () => prometheus.setTargets([]),
        cure: () => prometheus.setTargets([nodes.portsOf("a").api]),
      });
    }));

  test("alerts on a slow disk and a starved node, and the log says where the time went", () => {
    const flags = [...LONG_ELECTIONS, "--log-format", "json"];
    return withCluster({ size: 2, flags, wrapper: () => faulty("slow-sync") }, async (cluster) => {
      await using _load = lightLoad(cluster);
      await using prometheus = await scrape(cluster);
      const leader = await cluster.leader();
      const [follower = leader] = cluster.others(leader);
      const hasSlowWrite = (stage: string) =>
        leader
          .log()
          .trimEnd()
          .split("\n")
          .map((line) => JSON.parse(line))
          .some((line) => line.message === "slow write" && line[stage] >= 500);
      await expectAlerts(prometheus, RAISED_BY.slowDisk, {
        cause: () => leader.signal("SIGUSR2"),
        async cure() {
          await eventually(
            "a slow sync in the log",
            EVENT_MS_MAX,
            () => hasSlowWrite("sync_ms") || null,
          );
          leader.signal("SIGUSR2");
        },
      });

      let starving: AsyncDisposable | undefined;
      await expectAlerts(prometheus, RAISED_BY.starvedNode, {
        cause() {
          starving = repeat(async () => {
            follower.signal("SIGSTOP");
            await pause(800);
            follower.signal("SIGCONT");
            await pause(100);
          });
        },
        async cure() {
          await eventually(
            "slow replication in the log",
            EVENT_MS_MAX,
            () => hasSlowWrite("replication_ms") || null,
          );
          await starving?.[Symbol.asyncDispose]();
        },
      }).finally(() => starving?.[Symbol.asyncDispose]());
    });
  });

  test("alerts on a hung disk that stalls all writes, which every node reports", () =>
    withCluster(
      { size: 2, flags: LONG_ELECTIONS, wrapper: () => faulty("hung-sync") },
      async (cluster) => {
        await using _load = lightLoad(cluster);
        await using prometheus = await scrape(cluster);
        const leader = await cluster.leader();
        const [follower = leader] = cluster.others(leader);
        await expectAlerts(prometheus, RAISED_BY.hungDisk, {
          cause: () => follower.signal("SIGUSR2"),
          async cure() {
            for (const { apiPort } of cluster.nodes) {
              const get = (path: string) => fetch(`http://127.0.0.1:${apiPort}${path}`);
              await eventually("an unready node", EVENT_MS_MAX, async () =>
                (await get("/readyz")).status === 503 ? true : null,
              );
              const why = await (await get("/v1/why")).json();
              expect(why).toMatchObject({ ok: false, writes: { code: "not_committed" } });
            }
            follower.signal("SIGUSR2");
          },
        });
      },
    ));

  test("alerts on different states without a majority", () =>
    withCluster({ size: 2, wrapper: () => faulty("state") }, async (cluster) => {
      await using prometheus = await scrape(cluster);
      const node = cluster.node(2);
      await expectAlerts(prometheus, RAISED_BY.wrongValue, {
        async cause() {
          node.signal("SIGUSR2");
          await cluster.self(node);
          await cluster.writable();
        },
        async cure() {
          await node.kill();
          node.start([]);
        },
      });
    }));

  test("alerts on the quota, file descriptors and certificates", () => {
    const flags = (folder: string) => {
      const holder = { name: "node-1", hosts: ["node-1", "127.0.0.1"], isServer: true };
      new CertificateFolder(folder, Date.now()).add([holder], 365);
      return [
        ...["--tls-cert", join(folder, "node-1.crt"), "--tls-key", join(folder, "node-1.key")],
        ...["--accept-plain", "yes", "--quota-bytes", "16MiB"],
      ];
    };
    const wrapper = () => bash('ulimit -n 1024; exec "$@"');
    return withCluster({ size: 1, flags, wrapper }, async (cluster) => {
      await using prometheus = await scrape(cluster);
      const node = cluster.node(1);
      let keys: readonly string[] = [];
      await expectAlerts(prometheus, RAISED_BY.tooMuchData, {
        async cause() {
          keys = await setUntilRejected(cluster, node);
        },
        cure: () =>
          cluster.withClient(node, async (client) => {
            for (const key of keys) await client.delete(key);
          }),
      });

      const sockets: ReturnType<typeof connect>[] = [];
      await expectAlerts(prometheus, RAISED_BY.manyConnections, {
        cause() {
          while (sockets.length < 700) {
            sockets.push(connect(node.apiPort, "127.0.0.1").on("error", () => {}));
          }
        },
        cure: () => sockets.map((socket) => socket.destroy()),
      });

      const renew = (days: number) => new CertificateFolder(cluster.folder, Date.now()).renew(days);
      await expectAlerts(prometheus, RAISED_BY.shortCertificate, {
        cause: () => renew(13),
        cure: () => renew(365),
      });
    });
  });

  test("alerts on a process near its memory limit", () => {
    const preload = join(projectRoot, "test/program/process/leaking-node.ts");
    const wrapper = () => preloading(preload);
    return withCluster({ size: 1, wrapper }, async (cluster) => {
      await using prometheus = await scrape(cluster);
      const node = cluster.node(1);
      await expectAlerts(prometheus, RAISED_BY.memoryLeak, {
        cause: () => node.signal("SIGUSR2"),
        async cure() {
          await node.kill();
          node.start();
          await cluster.writable();
        },
      });
    });
  });

  test.skipIf(!mayMount)("alerts on a full disk", () =>
    withSmallDisks({ ids: [1], size: "size=28m" }, async (cluster) => {
      await using prometheus = await scrape(cluster);
      // A snapshot would free the disk if the data could be compressed, or were smaller than it.
      const value = () => randomBytes(256 * 1024);
      await expectAlerts(prometheus, RAISED_BY.fullDisk, {
        cause: () =>
          cluster.withClient(cluster.node(2), async (client) => {
            for (let count = 0; count < 120; count++) await client.set(`k${count}`, value());
          }),
        cure: () => expect(resizeDisk(cluster.node(1), "size=128m")).toBe(true),
      });
    }),
  );
});
