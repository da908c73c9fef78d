/** The everyday tasks of the operations pages, with their own commands and the output they show. */
import { describe, expect } from "bun:test";
import { hasPrograms } from "../../../support/requirements";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually } from "../../harness/deadline";
import { rclone, withS3Server } from "../../harness/s3-servers";
import { Application } from "./application";
import {
  apiOf,
  commandOf,
  ENDPOINTS,
  found,
  procedure,
  read,
  ready,
  restart,
  SERVE,
  secure,
  start,
} from "./named-cluster";
import { section } from "./operator";

const shownIn = (reference: string) => section(reference).block("$ ");

procedure("checking, backing up and changing the members", async (operator) => {
  await found(operator);
  await using application = await Application.start(operator.client(...ENDPOINTS));
  // The pages show the output of a healthy follower, so this retries with b as the leader.
  const eventuallyReplay = (page: string) =>
    eventually(`the output of ${page}`, EVENT_MS_MAX, async () => {
      await operator.replay(shownIn("membership.md#Transfer leadership"));
      return operator.replay(shownIn(page));
    });
  await eventuallyReplay("monitoring.md#Monitoring");
  await eventuallyReplay("storage.md#Disks");
  await eventuallyReplay("upgrades.md#Rolling upgrade");
  await operator.replay(shownIn("backup.md#Take a backup"));
  await application.progress();

  await operator.stop("c");
  await eventuallyReplay("recovery.md#Failures and recovery");
  await operator.run("rm -r data/c");
  start(operator, "c");
  await operator.logs("c", "joining the cluster");
  await operator.settled(apiOf("c"), "abc");
  expect(await eventuallyReplay("membership.md#Replace a node")).toMatch(/^ +4 +c /m);
  await operator.run(section("incident-reports.md#Incident reports").command("balsa report"));
  expect(await Bun.file(operator.path("incident.html")).text()).toContain("replaced itself");
  await application.progress();

  const add = section("membership.md#Add a node");
  await operator.run(add.command("balsa certs"));
  operator.start("d", add.command("balsa serve"));
  await operator.settled(apiOf("a"), "abcd");
  await operator.replay(shownIn("membership.md#Remove a node"));
  await operator.settled(apiOf("a"), "abc");
  await application.progress();

  const rename = section("membership.md#Rename a node");
  await operator.run(rename.command("balsa members remove"));
  expect(await operator.exited("c")).toBe(0);
  await operator.run(rename.command("mv "));
  await operator.run(rename.command("balsa certs"));
  operator.start("x", rename.command("balsa serve"));
  await operator.settled(apiOf("c"), "abx");
  expect(await read(operator, apiOf("c"))).toBe("kept");
  await restart(operator, "ab", "", SERVE.replace("c=", "x="));
  await operator.settled(apiOf("a"), "abx");
  await application.verify();
});

procedure("changing settings with a rolling restart, and compacting", async (operator) => {
  await found(operator);
  const client = operator.client(...ENDPOINTS);
  await using application = await Application.start(client);
  const status = await operator.run(section("membership.md#Pin the cluster").command("status"));
  const flags = [
    `--cluster-id ${JSON.parse(status).cluster_id}`,
    section("tuning.md#Choose the timeouts").command("--election-timeout 1s"),
    section("backup.md#Scheduled backups")
      .command("balsa serve")
      .replace(/.*s3:\S+/, `--backup-to ${operator.path("backups")}`),
  ];
  await restart(operator, "abc", flags.join(" "));
  await eventually("a backup", EVENT_MS_MAX, () => operator.run("balsa backup verify backups"));

  // The node that is stopped meanwhile has to catch up from a snapshot.
  await operator.stop("a", "SIGTERM");
  for (const name of "bcbc") {
    await application.progress();
    await operator.run(`balsa compact ${(await client.set("key", name)).revision}`);
    const snapshot = section("storage.md#Snapshots").command("balsa snapshot");
    await operator.run(`${snapshot} --endpoints ${apiOf(name)}`);
  }
  await restart(operator, "abc", flags.join(" "));
  await application.verify();
});

procedure("growing from one node to five, and shrinking by editing the list", async (operator) => {
  await secure(operator);
  await operator.run("balsa certs d=10.0.0.4,e=10.0.0.5");
  start(operator, "a", "", SERVE.replace(/,b=\S+/, ""));
  await using application = await Application.start(operator.client(...ENDPOINTS));
  const five = `${SERVE},d=10.0.0.4:9080,e=10.0.0.5:9080`;
  for (const voters of ["ab", "abc", "abcd", "abcde"]) {
    start(operator, voters.slice(-1), "", five.split(",").slice(0, voters.length).join());
    await operator.settled(apiOf("a"), voters);
  }
  await restart(operator, "abcd", "", five);
  await operator.run(`balsa transfer e --endpoints ${apiOf("a")}`);
  await application.progress();

  await operator.stop("de", "SIGTERM");
  await restart(operator, "abc");
  await operator.settled(apiOf("a"), "abc");
  await application.verify();
});

procedure("replacing, moving and naming nodes that have IDs", async (operator) => {
  const endpoints = [..."1234"].map((id) => `127.0.0.1:808${id}`);
  operator.variables.BALSA_ENDPOINTS = endpoints.join();
  const founder = section("membership.md#Nodes with IDs").command("balsa serve");
  const serve = (id: string) => founder.replace(/(--id |:808|data\/)2/g, `$1${id}`);
  for (const id of "123") operator.start(id, serve(id));
  await operator.settled(endpoints[0], "123");
  await using application = await Application.start(operator.client(...endpoints));
  await operator.stop("3");
  await application.progress();

  const adding = section("membership.md#Adding a node");
  await operator.run(adding.command("curl -X POST").replace("/members", "$&?learner=true"));
  operator.start("4", adding.command("balsa serve"));
  await ready(operator, endpoints[3]);
  await eventually("a promotion", EVENT_MS_MAX, () => operator.run(adding.command("promote")));
  await operator.settled(endpoints[3], "124?");
  const remove = section("membership.md#Removing a node").command("curl");
  await operator.run(remove.replace("members/1", "members/3"));
  await operator.settled(endpoints[3], "124");
  await application.progress();

  const restartAs = async (id: string, flags: string) => {
    await operator.stop(id, "SIGTERM");
    operator.start(id, `balsa serve ${flags} --api 127.0.0.1:808${id} --data data/${id}`);
    await ready(operator, `127.0.0.1:808${id}`);
  };
  await operator.run("balsa transfer 2");
  await restartAs("2", "--id 2 --peer 127.0.0.1:9092");
  await application.progress();

  const peers = "a=127.0.0.1:9081,b=127.0.0.1:9092,d=127.0.0.1:9084";
  for (const [id, name] of ["1a", "2b", "4d"]) {
    await restartAs(id, `--name ${name} --peers ${peers}`);
  }
  await operator.settled(endpoints[0], "abd");
  await application.verify();
});

describe.skipIf(!hasPrograms({ rclone: "rclone" }, "conda-forge"))("with an S3 server", () => {
  procedure("scheduling and verifying backups", (operator) =>
    withS3Server(rclone, async () => {
      const s3 = section("backup.md#S3");
      // Only the values are the test server's, so a variable that the page omits stays unset.
      const inherited = Object.keys(process.env).filter((name) => name.startsWith("S3_"));
      const exported = s3
        .block("export ")
        .replace(/(\w+)=(\S+)/g, (_, name, value) => `${name}=${process.env[name] ?? value}`);
      const setup = `unset ${inherited.join(" ")}\n${exported}`;
      const command = (part: string) => s3.command(part).replace("my-bucket", "backups");
      await secure(operator);
      for (const name of "abc")
        operator.start(name, commandOf(name, command("balsa serve")), setup);
      await using application = await Application.start(operator.client(...ENDPOINTS));
      const verify = () => operator.run(`${setup}\n${command("backup verify")}`);
      expect(await eventually("a backup", EVENT_MS_MAX, verify)).toMatch(/\.backup restores /);
      await application.verify();
    }),
  );
});

procedure("leadership returns to the main site", async (operator) => {
  const steps = section("sites.md#Keep the leader near your applications");
  const apis = { a: apiOf("a"), b: apiOf("b"), c: "10.0.1.1:8080" };
  await operator.run("balsa certs a=10.0.0.1,b=10.0.0.2,c=10.0.1.1");
  await secure(operator);
  for (const [name, api] of Object.entries(apis)) {
    operator.start(name, commandOf(name, steps.command("balsa serve")).replace(apiOf(name), api));
  }
  operator.variables.BALSA_ENDPOINTS = apis.a;
  await operator.settled(apis.a, "abc");
  await using application = await Application.start(operator.client(...Object.values(apis)));
  await operator.run("balsa transfer c");
  await eventually("a or b to lead", 3 * EVENT_MS_MAX, async () => {
    const { leader_id, members } = await operator.settled(apis.a, "abc");
    return members.find(({ id, name }) => id === leader_id && name !== "c") ?? null;
  });
  expect(await operator.run("balsa status")).toMatch(/ a +\w+ +80 .* c +Follower +50 /s);
  await application.verify();
});

procedure("a copy in a second site takes over, and the cluster moves back", async (operator) => {
  await found(operator);
  operator.variables.BALSA_ENDPOINTS = apiOf("a");
  await operator.run("balsa set greeting hello");
  await using application = await Application.start(operator.client(...ENDPOINTS));
  const copy = section("sites.md#Keep a copy in a second site");
  await operator.run(`${copy.command("balsa certs")}\n${copy.command("balsa members add")}`);
  operator.start("d", copy.command("balsa serve"));
  expect(await read(operator, "10.0.1.1:8080")).toBe("kept");
  await operator.replay(copy.block("$ "));

  // A failover loses the writes that have not reached the copy, so let all of them reach it.
  await application.progress();
  await application.stop();
  await read(operator, "10.0.1.1:8080");
  await operator.stop("abc");
  await operator.stop("d", "SIGTERM");
  const failover = section("sites.md#Fail over to the copy");
  await operator.run(failover.command("balsa recover"));
  await operator.run(failover.command("balsa certs"));
  const serve = failover.command("balsa serve");
  operator.start("d", serve);
  await operator.client("10.0.1.1:8080").set("key", "later");
  await application.deploy(operator.client("10.0.1.1:8080", "10.0.1.2:8080", "10.0.1.3:8080"));
  for (const [name, host] of Object.entries({ e: "10.0.1.2", f: "10.0.1.3" })) {
    const own = serve.replace(/(--name |\/)(d|copy)\b/g, `$1${name}`);
    operator.start(name, own.replace("10.0.1.1:8080", `${host}:8080`));
  }
  await operator.settled("10.0.1.3:8080", "def");
  expect(await read(operator, "10.0.1.3:8080", "greeting")).toBe("hello");

  // The old nodes boot by accident.
  for (const name of "abc") {
    start(operator, name);
    await operator.logs(name, 'See "Moving back"');
  }
  await operator.stop("abc");
  for (const name of "abc") expect(operator.log(name)).not.toContain("balsa recover --data");
  const preview = "balsa recover --data data/a --certs certs/nodes/a";
  expect(await operator.run(preview, 2)).toContain("keep this node stopped");

  const back = section("sites.md#Moving back");
  for (const name of "abc") {
    await operator.run(commandOf(name, back.command("mv data/a")));
    operator.start(name, commandOf(name, back.command("serve --name")));
  }
  await operator.settled(apiOf("a"), "abcdef");
  await application.deploy(operator.client(...ENDPOINTS));
  await operator.run(back.command("balsa transfer"));
  const leadership = async () => (await operator.run("balsa status")).split(";")[0];
  const before = await leadership();
  expect(before).toStartWith("Node a leads in term");
  await operator.run(back.command("members remove"));
  await operator.settled(apiOf("a"), "abc");
  expect(await leadership()).toBe(before);
  await operator.stop("def");
  await operator.run(back.command("mv data/copy"));
  await operator.run(`${back.command("balsa certs")}\n${back.command("members add")}`);
  operator.start("d", back.command("serve --id"));
  expect(await read(operator, "10.0.1.1:8080")).toBe("later");
  await application.verify();
});
