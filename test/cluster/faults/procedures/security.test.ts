/** The procedures of tls.md and security.md, beside a running application. */
import { expect } from "bun:test";
import { readFileSync } from "node:fs";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually } from "../../harness/deadline";
import { Application } from "./application";
import { apiOf, ENDPOINTS, found, procedure, restart, start } from "./named-cluster";
import { type Operator, section } from "./operator";

const TLS = section("tls.md#TLS");
const TLS_FLAGS = TLS.command("--tls-cert").replaceAll("node-a", "node-$name");

/** Returns a client with these further options, which later clients keep. */
function clientWith(operator: Operator, options: Operator["clientOptions"]) {
  Object.assign(operator.clientOptions, options);
  return operator.client(...ENDPOINTS);
}

const textOf = (operator: Operator, name: string) => readFileSync(operator.path(name), "utf8");

procedure("turning on TLS, and renewing the certificates", async (operator) => {
  await operator.run(TLS.command("balsa certs"));
  start(operator, "abc", TLS.command("balsa serve").replace(/.*(--certs.*)a$/, "$1$$name"));
  const token = `admin:${textOf(operator, "certs/admin-password").trim()}`;
  const client = clientWith(operator, { ca: textOf(operator, "certs/ca.crt"), token });
  await operator.settled(apiOf("a"), "abc");
  await using application = await Application.start(client);
  await eventually("three reachable voters", EVENT_MS_MAX, async () =>
    expect(await operator.replay(TLS.block("$ "))).toContain("3 of 3"),
  );
  await operator.replay(section("tls.md#Renewal").block("$ "));
  for (const name of "abc") await operator.logs(name, "loaded a new certificate");
  await application.verify();
});

procedure("moving a cluster to TLS", async (operator) => {
  await found(operator);
  await using application = await Application.start(operator.client(...ENDPOINTS));
  await operator.run(TLS.command("balsa certs"));
  const acceptPlain = section("tls.md#Moving a cluster to TLS").command("--accept-plain yes");
  await restart(operator, "abc", `${TLS_FLAGS} ${acceptPlain}`);
  await application.progress();
  await application.deploy(clientWith(operator, { ca: textOf(operator, "certs/ca.crt") }));
  await restart(operator, "abc", TLS_FLAGS);
  await application.verify();
});

procedure("replacing the CA of nodes and clients", async (operator) => {
  const steps = section("tls.md#Replacing the CA");
  const certifyClient = section("tls.md#Certificates of clients").command("balsa certs");
  await operator.run(`${TLS.command("balsa certs")}\n${certifyClient}`);
  const flags = `${TLS_FLAGS} --tls-client-ca certs/ca.crt`;
  start(operator, "abc", flags);
  const newClient = () => {
    const read = (name: string) => textOf(operator, `certs/${name}`);
    return clientWith(operator, {
      ca: read("ca.crt"),
      cert: read("app.crt"),
      key: read("app.key"),
    });
  };
  await using application = await Application.start(newClient());

  await operator.run(`${steps.command("balsa certs")}\n${certifyClient} --out new`);
  for (const step of [
    `${steps.command("cat ")} > both.crt; mv both.crt certs/ca.crt`,
    "cp new/node-* new/app.* certs",
    "cp new/ca.crt certs",
  ]) {
    const offsets = [..."abc"].map((name) => [name, operator.log(name).length] as const);
    await operator.run(step);
    for (const [name, offset] of offsets) {
      for (const port of ["the API", "the peer port"]) {
        await operator.logs(name, `loaded a new certificate for ${port}`, offset);
      }
    }
    await application.progress();
    await application.deploy(newClient());
  }
  await restart(operator, "abc", flags);
  await application.verify();
});

/** Founds a cluster, and turns authentication on while the application uses it. */
async function startWithAccounts(operator: Operator, running: AsyncDisposableStack) {
  operator.variables.BALSA_ENDPOINTS = ENDPOINTS.join();
  await found(operator);
  const application = running.use(await Application.start(operator.client(...ENDPOINTS)));
  const steps = section("security.md#Authentication and rights");
  const token = (await operator.run(steps.command("auth add"))).trim();
  await application.deploy(clientWith(operator, { token }));
  const enable = `${steps.command("auth enable")}; ${steps.command("echo ")}`;
  operator.variables.BALSA_TOKEN = (await operator.run(enable)).trim();
  await operator.replay(steps.block("$ "), 1);
  await application.progress();
  return application;
}

procedure("turning on authentication, changing rights and rotating a token", async (operator) => {
  await using running = new AsyncDisposableStack();
  const application = await startWithAccounts(operator, running);
  await operator.run(section("security.md#Roles").block("role set"));
  await operator.run("balsa auth grant worker --read app/ --write app/ --read other/");
  await application.progress();

  const add = section("security.md#Authentication and rights").command("auth add");
  const token = (await operator.run(add.replace("worker", "successor"))).trim();
  await application.deploy(clientWith(operator, { token }));
  await operator.run("balsa auth remove worker");
  await application.verify();
});

procedure("replacing a lost administrator's token", async (operator) => {
  await using running = new AsyncDisposableStack();
  const application = await startWithAccounts(operator, running);
  delete operator.variables.BALSA_TOKEN;
  const steps = section("security.md#A lost token");
  await operator.run(steps.command("openssl"));
  await restart(operator, "a", steps.command("--reset-admin yes"));
  await application.progress();
  await restart(operator, "a");
  operator.variables.BALSA_TOKEN = `admin:${textOf(operator, "admin-password").trim()}`;
  expect(await operator.run("balsa auth")).toContain("worker");
  await application.verify();
});
