/**
 * Hangs each call that a node makes outside its data directory, on a machine with two I/O threads.
 * Writes continue, `why` names the cause, the work resumes afterwards, and SIGTERM stops the node.
 * Hung syncs of other files in the data directory do not delay the log either.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { credentialsOf } from "../../support/certificates";
import { hasPrograms, requires } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { withVariables } from "../harness/wrappers";

const canHang =
  requires(process.platform === "linux", "needs Linux") && hasPrograms({ gcc: "gcc" });

const root = mkdtempSync(join(tmpdir(), "balsa-hangs-"));
/** Its supervisor thread does not survive `exec`, so the launcher must not load it. */
const library = join(root, "hanging-calls.so");
beforeAll(async () => {
  const source = join(import.meta.dir, "../harness/hanging-calls.c");
  if (canHang) await Bun.$`gcc -w -shared -fPIC -pthread -o ${library} ${source}`;
});
afterAll(() => rmSync(root, { recursive: true }));

/** For each dependency, its name in `why`, and a number that rises whenever it has done work. */
const DEPENDENCIES = {
  backups: { name: /the backup location \S+outside-backups/, progress: logged("stored a backup") },
  tls: { name: /the TLS file \S+outside-/, progress: logged("loaded a new certificate") },
  audit: {
    name: /the audit log \S+outside-audit/,
    progress: ({ cluster }) => readFileSync(join(cluster.folder, "outside-audit")).length,
  },
  peer: { name: /the name lookup of outside-peer\.test/, progress: ({ seen }) => seen.dials },
  s3: { name: /the name lookup of outside-s3\.test/, progress: ({ seen }) => seen.requests },
};

function logged(text: string) {
  return ({ cluster }) => cluster.node(1).log().split(text).length;
}

type Row = [dependencies: (keyof typeof DEPENDENCIES)[], calls: string[], subject: string];

const BACKUP_CALLS = ["mkdir", "readdir", "open", "write", "fsync", "close", "rename", "unlink"];
const ROWS: Row[] = [
  ...BACKUP_CALLS.map((call): Row => [["backups"], [call], "outside-backups"]),
  [["tls"], ["open"], "outside-cert"],
  [["tls"], ["stat"], "outside-cert"],
  [["tls"], ["read"], "outside-key"],
  [["tls"], ["close"], "outside-ca"],
  [["audit"], ["write"], "outside-audit"],
  [["peer"], ["lookup"], "outside-peer"],
  [["s3"], ["lookup"], "outside-s3"],
  [["backups", "tls", "audit", "peer"], [...BACKUP_CALLS, "lookup"], "outside-"],
  [["s3", "tls", "audit", "peer"], [...BACKUP_CALLS, "lookup"], "outside-"],
];

function renewCertificate(folder: string): void {
  const credentials = credentialsOf({ name: "node-1", notAfter: new Date(Date.now() + 3e9) });
  for (const name of ["cert", "key", "ca"] as const) {
    writeFileSync(join(folder, `outside-${name}`), credentials[name]);
  }
}

/** Runs a node that uses every dependency. Its learner and its bucket only count their contacts. */
async function withNode(usesS3: boolean, scenario: (rig) => Promise<void>): Promise<void> {
  const seen = { dials: 0, requests: 0 };
  const server = { resumed: Promise.resolve() };
  const open = (socket) => {
    seen.dials++;
    socket.end();
  };
  using learner = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { open, data() {} } });
  let isFounded = false;
  const refuse = async () => {
    // An empty node starts only after it has found no backups.
    if (!isFounded) return new Response("<ListBucketResult></ListBucketResult>");
    await server.resumed;
    return new Response(String(++seen.requests), { status: 403 });
  };
  using bucket = Bun.serve({ hostname: "127.0.0.1", port: 0, idleTimeout: 0, fetch: refuse });
  const flags = (folder: string) => {
    renewCertificate(folder);
    const at = (name: string) => join(folder, `outside-${name}`);
    return [
      ...["--backup-to", usesS3 ? "s3://bucket" : at("backups"), "--backup-every", "1s"],
      ...["--peer-tls-cert", at("cert"), "--peer-tls-key", at("key"), "--peer-tls-ca", at("ca")],
      ...["--audit-log", at("audit")],
    ];
  };
  const wrapper = (_: number, folder: string) => [
    ...["env", "no_proxy=*"],
    `S3_ENDPOINT=http://outside-s3.test:${bucket.port}`,
    ...["S3_ACCESS_KEY_ID=id", "S3_SECRET_ACCESS_KEY=secret"],
    ...withVariables({ LD_PRELOAD: library, HANGS: folder, UV_THREADPOOL_SIZE: "2" }),
  ];
  await withCluster({ size: 1, flags, wrapper }, async (cluster) => {
    isFounded = true;
    const added = await request(cluster, "cluster/members?learner=true&wait=false", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ id: 2, peer_address: `outside-peer.test:${learner.port}` }),
    });
    expect(added.ok).toBeTrue();
    await scenario({ cluster, seen, server });
  });
}

const request = (cluster: Cluster, path: string, init = {}) =>
  fetch(`http://127.0.0.1:${cluster.node(1).apiPort}/v1/${path}`, init);

async function findingOf(cluster: Cluster, about: string): Promise<string> {
  const { facts } = await (await request(cluster, "why")).json();
  return facts.find((fact) => fact.about === about && !fact.ok)?.says ?? "";
}

/** Waits for a condition. A write before each check causes backups and audit lines. */
const whileWriting = (cluster: Cluster, what: string, isMet: () => boolean | Promise<boolean>) =>
  eventually(what, EVENT_MS_MAX, async () => {
    await cluster.write(cluster.node(1), "key", what);
    await Bun.sleep(200);
    return (await isMet()) || null;
  });

test.concurrent.if(canHang).each(ROWS)(
  "a node outlasts %j that hang in %j",
  (names, calls, subject) =>
    withNode(names.includes("s3"), async (rig) => {
      const { cluster } = rig;
      const dependencies = names.map((name) => DEPENDENCIES[name]);
      const files = (suffix: string) => calls.map((call) => join(cluster.folder, call + suffix));
      const hang = () => {
        for (const file of files(".on")) writeFileSync(file, subject);
      };
      const countBlocked = () =>
        Buffer.concat(files(".blocked").flatMap((f) => (existsSync(f) ? [readFileSync(f)] : [])))
          .length;

      hang();
      await whileWriting(cluster, "why to name the cause", async () => {
        const says = await findingOf(cluster, "dependencies");
        return dependencies.every(({ name }) => name.test(says));
      });
      expect(countBlocked()).toBe(names.length);

      const before = dependencies.map(({ progress }) => progress(rig));
      renewCertificate(cluster.folder);
      for (const file of files(".on")) rmSync(file);
      await whileWriting(cluster, "the work to resume", async () => {
        const hasResumed = dependencies.every(({ progress }, at) => progress(rig) > before[at]);
        return hasResumed && (await findingOf(cluster, "dependencies")) === "";
      });

      hang();
      await whileWriting(
        cluster,
        "the calls to hang again",
        () => countBlocked() >= 2 * names.length,
      );
      expect(await cluster.node(1).stop()).toBe(0);
      expect(cluster.node(1).log()).toMatch(/ stopped\n$/);
    }),
);

test.if(canHang)("why names an S3 server that accepts requests but does not respond", () =>
  withNode(true, async ({ cluster, server }) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    server.resumed = promise;
    const isNamed = async () =>
      /the S3 server http:\/\/outside-s3\.test/.test(await findingOf(cluster, "dependencies"));
    await whileWriting(cluster, "why to name the server", isNamed);
    resolve();
    await whileWriting(cluster, "the finding to clear", async () => !(await isNamed()));
  }),
);

test.if(canHang)("a certificate is reloaded after a pipe has taken its place", () =>
  withNode(false, async (rig) => {
    const { cluster } = rig;
    const path = join(cluster.folder, "outside-cert");
    rmSync(path);
    await Bun.$`mkfifo ${path}`;
    await whileWriting(cluster, "why to name the pipe", async () =>
      (await findingOf(cluster, "certificate/peer")).includes(`${path} is a pipe`),
    );
    rmSync(path);
    renewCertificate(cluster.folder);
    await whileWriting(cluster, "the reload", () => DEPENDENCIES.tls.progress(rig) > 1);
  }),
);

test.if(canHang && hasPrograms({ taskset: "util-linux" }))(
  "a node with one core commits while the syncs of its journal and durable mark hang",
  () => {
    const core = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
    const wrapper = (_: number, folder: string) => [
      ...["taskset", "-c", `${core}`],
      ...withVariables({ LD_PRELOAD: library, HANGS: folder }),
    ];
    return withCluster({ size: 1, wrapper }, async (cluster) => {
      const blocked = join(cluster.folder, "fdatasync.blocked");
      writeFileSync(blocked, "");
      writeFileSync(join(cluster.folder, "fdatasync.on"), "/journal-\n/hard-state");
      await whileWriting(cluster, "both syncs to hang", () => readFileSync(blocked).length === 2);
      await cluster.write(cluster.node(1), "key", "afterwards");
      rmSync(join(cluster.folder, "fdatasync.on"));
    });
  },
);
