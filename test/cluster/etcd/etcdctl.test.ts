/** Runs the same `etcdctl` commands against Balsa and etcd, and compares the output. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { Cluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";
import { Etcd } from "./programs";

const isPossible = hasPrograms({ etcd: "etcd-server", etcdctl: "etcd-client" });
const balsaPort = freePort();
const balsa = new Cluster({ size: 1, flags: ["--etcd", `127.0.0.1:${balsaPort}`] });
const etcd = new Etcd();
const [etcdPort = 0] = etcd.ports;

beforeAll(async () => {
  if (!isPossible) return;
  balsa.start();
  await etcd.start();
  // A lease without keys creates no revision, so both servers start at the first.
  await eventually("leases to be enabled", EVENT_MS_MAX, async () => {
    const body = '{"TTL":2}';
    const url = `http://127.0.0.1:${balsaPort}/v3/lease/grant`;
    return (await fetch(url, { method: "POST", body })).ok ? true : null;
  });
});
afterAll(async () => {
  await Promise.all([balsa.dispose(), etcd.stop()]);
});

interface Step {
  readonly arguments: string;
  /** Standard input. */
  readonly input?: string;
  /**
   * For a command that must be interrupted: the steps to run meanwhile, and the number of lines to
   * wait for.
   */
  readonly until?: { readonly lines: number; readonly run: readonly string[] };
  /** Defaults to `COMMAND_MS_MAX`. */
  readonly msMax?: number;
}
interface Outcome {
  readonly command: string;
  readonly code: number | null;
  readonly output: string;
  readonly errors: string;
}

/** A command that takes longer has failed. */
const COMMAND_MS_MAX = 15_000;

const commandOf = (port: number, text: string) => [
  ...["etcdctl", "--endpoints", `127.0.0.1:${port}`],
  // Arguments are separated by spaces, and `_` stands for an empty argument.
  ...text.split(" ").map((part) => (part === "_" ? "" : part)),
];

async function run(port: number, step: Step): Promise<Outcome> {
  const { arguments: text, input = "", msMax = COMMAND_MS_MAX, until } = step;
  const child = Bun.spawn(commandOf(port, text), {
    stdio: [new Blob([input]), "pipe", "pipe"],
    env: { ...process.env, ETCDCTL_API: "3" },
  });
  const errors = new Response(child.stderr).text();
  const timer = setTimeout(() => child.kill("SIGKILL"), msMax);
  let output = "";
  const decoder = new TextDecoder();
  const hasLines = Promise.withResolvers<void>();
  const reading = (async () => {
    for await (const part of child.stdout) {
      output += decoder.decode(part, { stream: true });
      if (until !== undefined && output.split("\n").length > until.lines) hasLines.resolve();
    }
    hasLines.resolve();
  })();
  if (until !== undefined) {
    // Give the command time to start. A missed event would fail the comparison.
    await Bun.sleep(500);
    for (const other of until.run) await run(port, { arguments: other });
    await hasLines.promise;
    child.kill("SIGINT");
  }
  const code = await child.exited;
  clearTimeout(timer);
  await reading;
  return {
    command: text,
    code,
    output: neutral(output, port),
    errors: neutral(await errors, port),
  };
}

/** Removes output that varies between clusters and between runs. */
const neutral = (text: string, port: number): string =>
  text
    // Remove the client library's retry logs.
    .replace(/^\{"level":.*\n/gm, "")
    .replaceAll(`127.0.0.1:${port}`, "ENDPOINT")
    .replace(/\b[0-9a-f]{14,16}\b|(?<=^(job|office)\/)[0-9a-f]+$|^\d+(?=, started)/gm, "ID")
    .replace(/(?<="(ClusterID|MemberID|RaftTerm|Lease)" : )\d+/g, "N")
    .replace(/(?<="peerURLs":\["|node-1, )http:[^",]*/g, "PEER")
    .replace(/\b\d+(\.\d+)?(ns|µs|ms|s)\b/g, "TIME")
    .replace(/"(cluster_id|member_id|raft_term|ID)":\d+/g, '"$1":N')
    .replace(/"ts":"[^"]*"/g, '"ts":"TIME"');

const txn = (...parts: readonly (readonly string[])[]) =>
  `${parts.map((lines) => [...lines, ""].join("\n")).join("\n")}\n`;

const steps: Readonly<Record<string, readonly (string | Step)[]>> = {
  "put and get": [
    "get a",
    "put a 1",
    "put a 2 --prev-kv",
    "put b 3",
    { arguments: "put c", input: "from standard input" },
    "put",
    "put _ value",
    "put a value --lease=123",
    "put absent --ignore-value",
    "put a --ignore-value",
    "get a",
    "get a c",
    "get a --prefix -w json",
    "get _ --prefix --keys-only",
    "get _ --from-key --limit=2",
    "get b --from-key --print-value-only",
    "get _ --prefix --order=DESCEND --sort-by=MODIFY",
    "get _ --prefix --sort-by=VALUE",
    "get a --rev=2 -w json",
    "get a --rev=99",
    "get a --consistency=s",
    "get a --hex",
    "get a -w fields",
    "get _ --prefix --count-only -w fields",
  ],
  del: [
    "put d/1 x",
    "put d/2 y",
    "put d/3 z",
    "del d/1 --prev-kv",
    "del d/1",
    "del d/ --prefix --prev-kv",
    "del _ --from-key -w json",
    "get _ --prefix -w json",
  ],
  txn: [
    { arguments: "txn", input: txn(['mod("t") = "0"'], ["put t 1", "get t"], ["get t"]) },
    { arguments: "txn", input: txn(['value("t") = "2"'], ["put t 2"], ["get t", "del t"]) },
    {
      arguments: "txn -w json",
      input: txn(['ver("t") > "0"', 'create("t") < "9"'], [], ["put t 3", "put u 4"]),
    },
    { arguments: "txn", input: txn([], ["put t 1", "put t 2"], []) },
    { arguments: "txn", input: txn(["nonsense"], [], []) },
    "get _ --prefix -w json",
  ],
  watch: [
    {
      arguments: "watch w --prefix --prev-kv",
      until: { lines: 10, run: ["put w1 a", "put w1 b", "del w1"] },
    },
    { arguments: "watch w1 --rev=1", until: { lines: 8, run: [] } },
    { arguments: "watch w1 -w json", until: { lines: 1, run: ["put w1 c"] } },
    { arguments: "watch w1 w3", until: { lines: 3, run: ["put w2 d"] } },
  ],
  lease: [
    "lease grant 60",
    "lease grant",
    "lease grant abc",
    "lease revoke 123",
    "lease timetolive 123",
    "lease keep-alive 123",
    "lease keep-alive --once 123",
    "lease list",
  ],
  lock: [
    "lock job echo held",
    "lock job false",
    { arguments: "lock job", until: { lines: 1, run: [] } },
    "get job --prefix --count-only -w fields",
  ],
  elect: [
    { arguments: "elect office one", until: { lines: 2, run: [] } },
    "get office --prefix --count-only -w fields",
  ],
  "member and endpoint": [
    "member list",
    "member list -w json",
    "member remove 123",
    "member add",
    "endpoint health",
    "endpoint health -w json",
    "endpoint health --cluster",
    "alarm list",
    "defrag",
  ],
  compaction: [
    "put z 1",
    "put z 2",
    "compaction 5",
    "compaction 5",
    "compaction 9999",
    "compaction abc",
    "get z --rev=4",
    { arguments: "watch z --rev=2", until: { lines: 0, run: [] } },
  ],
};

/** Extracts a check's measurements and errors. Whether it passes depends on the machine. */
const findings = ({ output }: Outcome) =>
  output.match(/Throughput|request took|Stddev|used|ERROR.*/g);

describe.skipIf(!isPossible)("etcdctl", () => {
  for (const [command, all] of Object.entries(steps)) {
    test(`${command} behaves as on etcd`, async () => {
      const [expected, outcomes]: Outcome[][] = [[], []];
      for (const given of all) {
        const step = typeof given === "string" ? { arguments: given } : given;
        expected?.push(await run(etcdPort, step));
        outcomes?.push(await run(balsaPort, step));
      }
      expect(outcomes).toEqual(expected);
    });
  }
  // These run last, because the number of their writes depends on timing.
  for (const check of ["check datascale", "check perf"]) {
    test(`${check} behaves as on etcd`, async () => {
      // Each check runs for a minute.
      const step = { arguments: check, msMax: 120_000 };
      const [expected, outcome] = await Promise.all([run(etcdPort, step), run(balsaPort, step)]);
      expect(findings(outcome)).toEqual(findings(expected));
    });
  }
});
