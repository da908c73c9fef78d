/** Manages users and roles on Balsa and on etcd with the same clients, and compares the output. */
import { expect, test } from "bun:test";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { freePort } from "../harness/ports";
import { Etcd } from "./programs";

const isPossible = hasPrograms({ etcd: "etcd-server", etcdctl: "etcd-client" });

/** Arguments are separated by spaces, and `_` stands for an empty argument. */
const ROOT = "--user root:r";
const ANN = "--user ann:a";
const COMMANDS = `
auth enable
user add root:r
user add root:r
user add ann:a
user add cert --no-password
user get nobody
user delete nobody
role add app
role add app
role add _
role get nothing
role delete nothing
role grant-permission nothing read a
role grant-permission app read single
role grant-permission app readwrite single
role grant-permission app read a c
role grant-permission app read c e
role grant-permission app write drop/ --prefix
role grant-permission app readwrite x --from-key
role revoke-permission app a
role get app
role add all
role grant-permission all read _ --prefix
role get all
role list
user grant-role ann nothing
user grant-role nobody app
user grant-role ann app
user grant-role ann app
user revoke-role ann all
user get ann --detail
user list
auth enable
put single 0
${ROOT} auth enable
${ROOT} user get root
${ROOT} user delete root
${ROOT} user revoke-role root root
${ROOT} role delete root
--user ann:wrong get single
${ANN} put single 1
${ANN} put single2 1
${ANN} get single
${ANN} get single --prefix
${ANN} get a e
${ANN} get a f
${ANN} put b 1
${ANN} put drop/1 1
${ANN} get drop/1
${ANN} put zz 1
${ANN} del y --from-key
${ANN} user get ann
${ANN} user get root
${ANN} user get nobody
${ANN} role get app
${ANN} role get all
${ANN} role list
${ANN} user add eve:e
${ANN} auth disable
${ROOT} role revoke-permission app c e
${ANN} get a e
${ROOT} user grant-role ann all
${ANN} get _ --prefix --limit 1
${ROOT} role delete all
${ANN} user get ann
${ANN} get _ --prefix --limit 1
${ROOT} user delete ann
${ANN} get single
${ROOT} auth disable
user delete root
user list
`
  .trim()
  .split("\n");

async function run(port: number, command: string) {
  const parts = command.split(" ").map((part) => (part === "_" ? "" : part));
  // On a busy machine, checking a password can exceed the default timeouts.
  const flags = ["--endpoints", `127.0.0.1:${port}`, "--dial-timeout=30s", "--command-timeout=30s"];
  const child = Bun.spawn(["etcdctl", ...flags, ...parts], {
    stdio: ["ignore", "pipe", "pipe"],
    timeout: EVENT_MS_MAX,
  });
  const [output, errors] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  // The client's own log lines have times and addresses.
  const error = errors.split("\n").filter((line) => !line.startsWith("{"));
  return { command, code: await child.exited, output, error };
}

async function expectSame(use: (port: number) => Promise<unknown>): Promise<void> {
  const port = freePort();
  const etcd = new Etcd();
  try {
    await etcd.start();
    await withCluster({ size: 1, flags: ["--etcd", `127.0.0.1:${port}`] }, async (cluster) => {
      await cluster.leader();
      const [ours, theirs] = await Promise.all([port, ...etcd.ports].map(use));
      expect(ours).toEqual(theirs);
    });
  } finally {
    await etcd.stop();
  }
}

test.skipIf(!isPossible)("etcdctl prints the same for users, roles and their rights", () =>
  expectSame(async (port) => {
    const outcomes: unknown[] = [];
    for (const command of COMMANDS) outcomes.push(await run(port, command));
    return outcomes;
  }),
);

test.skipIf(!isPossible || !hasPrograms({ node: "nodejs" }))(
  "the npm client etcd3 gets the same results",
  () =>
    expectSame(async (port) => {
      const child = Bun.spawn(["node", `${import.meta.dir}/etcd3-roles.mjs`, `127.0.0.1:${port}`], {
        timeout: EVENT_MS_MAX,
      });
      const output = await child.stdout.text();
      expect(output).toEndWith('disable "done"\n');
      return output;
    }),
);
