/** The everyday tasks of the operations pages, with their own commands and the output they show. */
import { describe, expect } from "bun:test";
import { hasPrograms } from "../../../support/requirements";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually } from "../../harness/deadline";
import { rclone, withS3Server } from "../../harness/s3-servers";
import { apiOf, found, procedure, read, start } from "./named-cluster";
import { section } from "./operator";

const shownIn = (reference: string) => section(reference).block("$ ");

procedure("checking, backing up and changing the members", async (operator) => {
  operator.variables.BALSA_ENDPOINTS = [..."abc"].map(apiOf).join();
  await found(operator);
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

  await operator.stop("c");
  await eventuallyReplay("recovery.md#Failures and recovery");
  await operator.run("rm -r data/c");
  start(operator, "c");
  await operator.logs("c", "joining the cluster");
  await operator.settled(apiOf("c"), "abc");
  expect(await eventuallyReplay("membership.md#Replace a node")).toMatch(/^ +4 +c /m);
  await operator.run(section("incident-reports.md#Incident reports").command("balsa report"));
  expect(await Bun.file(operator.path("incident.html")).text()).toContain("replaced itself");

  operator.start("d", section("membership.md#Add a node").command("balsa serve"));
  await operator.settled(apiOf("a"), "abcd");
  await operator.replay(shownIn("membership.md#Remove a node"));
  await operator.settled(apiOf("a"), "abc");

  const rename = section("membership.md#Rename a node");
  await operator.run(rename.command("balsa members remove"));
  expect(await operator.exited("c")).toBe(0);
  await operator.run(rename.command("mv "));
  operator.start("x", rename.command("balsa serve"));
  await operator.settled(apiOf("c"), "abx");
  expect(await read(operator, apiOf("c"))).toBe("kept");

  const security = section("security.md#Authentication and rights");
  await operator.run(security.block("auth enable"));
  await operator.replay(security.block("$ "), 1);
});

procedure("turning on TLS, and renewing the certificates", async (operator) => {
  const tls = section("tls.md#TLS");
  await operator.run(tls.command("balsa certs"));
  for (const name of "abc") {
    const command = tls.command("balsa serve").replace(/(--name |node-)a\b/g, `$1${name}`);
    operator.start(name, command.replace(apiOf("a"), apiOf(name)));
  }
  operator.clientOptions = { ca: await Bun.file(operator.path("certs/ca.crt")).text() };
  await operator.settled(apiOf("a"), "abc");
  await eventually("three reachable voters", EVENT_MS_MAX, async () =>
    expect(await operator.replay(tls.block("$ "))).toContain("3 of 3"),
  );
  await operator.replay(shownIn("tls.md#Renewal"));
  await operator.logs("a", "loaded a new certificate");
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
      for (const name of "abc") {
        const serve = command("balsa serve").replace("--name a", `--name ${name}`);
        operator.start(name, serve.replace(apiOf("a"), apiOf(name)), setup);
      }
      await operator.client(apiOf("a")).set("key", "kept");
      const verify = () => operator.run(`${setup}\n${command("backup verify")}`);
      expect(await eventually("a backup", EVENT_MS_MAX, verify)).toMatch(/\.backup restores /);
    }),
  );
});

procedure("leadership returns to the main site", async (operator) => {
  const steps = section("sites.md#Keep the leader near your applications");
  const apis = { a: apiOf("a"), b: apiOf("b"), c: "10.0.1.1:8080" };
  for (const [name, api] of Object.entries(apis)) {
    const command = steps.command("balsa serve").replace("--name a", `--name ${name}`);
    operator.start(name, command.replace(apis.a, api));
  }
  operator.variables.BALSA_ENDPOINTS = apis.a;
  await operator.settled(apis.a, "abc");
  await operator.run("balsa transfer c");
  await eventually("a or b to lead", 3 * EVENT_MS_MAX, async () => {
    const { leader_id, members } = await operator.settled(apis.a, "abc");
    return members.find(({ id, name }) => id === leader_id && name !== "c") ?? null;
  });
  expect(await operator.run("balsa status")).toMatch(/ a +\w+ +80 .* c +Follower +50 /s);
});

procedure("a copy in a second site takes over, and the cluster moves back", async (operator) => {
  operator.variables.BALSA_ENDPOINTS = apiOf("a");
  await found(operator);
  await operator.run("balsa set greeting hello");
  const copy = section("sites.md#Keep a copy in a second site");
  await operator.run(copy.command("balsa members add"));
  operator.start("d", copy.command("balsa serve"));
  expect(await read(operator, "10.0.1.1:8080")).toBe("kept");
  await operator.replay(copy.block("$ "));

  await operator.stop("abc");
  await operator.stop("d", "SIGTERM");
  const failover = section("sites.md#Fail over to the copy");
  await operator.run(failover.command("balsa recover"));
  const serve = failover.command("balsa serve");
  operator.start("d", serve);
  await operator.client("10.0.1.1:8080").set("key", "later");
  for (const [name, host] of Object.entries({ e: "10.0.1.2", f: "10.0.1.3" })) {
    const own = serve.replace(/(--name |data\/)(d|copy)\b/g, `$1${name}`);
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
  expect(await operator.run("balsa recover --data data/a", 2)).toContain("keep this node stopped");

  const back = section("sites.md#Moving back");
  for (const name of "abc") {
    const own = (part: string) => back.command(part).replace(/(--name |data\/)a\b/g, `$1${name}`);
    await operator.run(own("mv data/a"));
    operator.start(name, own("serve --name").replace(apiOf("a"), apiOf(name)));
  }
  await operator.settled(apiOf("a"), "abcdef");
  await operator.run(back.command("balsa transfer"));
  const leadership = async () => (await operator.run("balsa status")).split(";")[0];
  const before = await leadership();
  expect(before).toStartWith("Node a leads in term");
  await operator.run(back.command("members remove"));
  await operator.settled(apiOf("a"), "abc");
  expect(await leadership()).toBe(before);
  await operator.stop("def");
  await operator.run(back.command("mv data/copy"));
  await operator.run(back.command("members add"));
  operator.start("d", back.command("serve --id"));
  expect(await read(operator, "10.0.1.1:8080")).toBe("later");
});
