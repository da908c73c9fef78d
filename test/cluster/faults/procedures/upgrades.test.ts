/** Rolls clusters of the last release to this one and back, on addresses that others can reach. */
import { describe, expect } from "bun:test";
import { writeFileSync } from "node:fs";
import { PREVIOUS_RELEASE } from "../../../released/releases";
import { readPage } from "../../../support/markdown";
import { hasVersion } from "../../harness/earlier-version";
import { Application } from "./application";
import { createHosts } from "./hosts";
import { apiOf, ENDPOINTS, procedure, ready, secure } from "./named-cluster";
import { type Operator, section } from "./operator";
import { checkOut, serve } from "./previous-release";

/** Starts the node `name` with a `balsa` program. */
type Start = (name: string, program: string) => void;

async function found(operator: Operator, start: Start, program: string): Promise<Application> {
  for (const name of "abc") start(name, program);
  await operator.settled(apiOf("a"), "abc");
  return Application.start(operator.client(...ENDPOINTS));
}

async function rollThereAndBack(operator, application, start: Start, released: string) {
  for (const program of ["balsa", released]) {
    for (const name of "abc") {
      await operator.stop(name, "SIGTERM");
      start(name, program);
      await ready(operator, apiOf(name));
      await application.progress();
    }
  }
  await application.verify();
}

describe.skipIf(!hasVersion(PREVIOUS_RELEASE))("from the last release and back", () => {
  procedure("a secure cluster needs no step", async (operator) => {
    using released = checkOut();
    await secure(operator);
    const start: Start = (name, program) =>
      operator.start(
        name,
        `${serve(name, program)} \
          --tls-cert certs/node-${name}.crt --tls-key certs/node-${name}.key \
          --peer-tls-ca certs/ca.crt --admin-password-file certs/admin-password`,
      );
    await using application = await found(operator, start, released.program);
    await rollThereAndBack(operator, application, start, released.program);

    // A rollback with the new flag must not start an open node.
    operator.start("d", `${released.program} serve --certs certs/nodes/a`);
    expect(await operator.exited("d")).toBe(2);
  });

  procedure("an open cluster stops at its first node, and needs one setting", async (operator) => {
    using released = checkOut();
    let setting = "";
    const start: Start = (name, program) =>
      operator.start(name, serve(name, program), setting && `export ${setting}`);
    await using application = await found(operator, start, released.program);
    await operator.stop("a", "SIGTERM");
    start("a", "balsa");
    expect(await operator.exited("a")).toBe(2);
    await application.progress();

    setting = section("upgrades.md#From 0.13.0").command("BALSA_INSECURE=");
    const lastLine = operator.log("a").trim().split("\n").at(-1);
    for (const way of ["--certs", setting.split("=")[1]]) expect(lastLine).toContain(way);
    await rollThereAndBack(operator, application, start, released.program);
  });

  procedure("the nodes of compose.yaml need no step", async (operator) => {
    using released = checkOut();
    const { services } = Bun.YAML.parse(readPage("deploy/compose.yaml"));
    const [image] = /BALSA_API=\S+/.exec(readPage("deploy/Containerfile"));
    const addressOf = (name: string) => apiOf(name).split(":")[0];
    const hosts = await createHosts(operator, [..."abc"].map(addressOf));
    const names = [..."abc"].map((name) => `${addressOf(name)} ${name}\n`);
    writeFileSync(operator.path("hosts"), names.join(""));
    const start: Start = (name, program) => {
      const { environment, hostname } = services[name];
      const variables = Object.entries(environment).map((pair) => pair.join("="));
      const container = `mount --bind hosts /etc/hosts; hostname ${hostname}
        exec ${program} serve`;
      const command = `${hosts[addressOf(name)]} unshare --mount --uts sh -ec '${container}'`;
      operator.start(name, command, `export ${image} ${variables.join(" ")}`);
    };
    await using application = await found(operator, start, released.program);
    await rollThereAndBack(operator, application, start, released.program);
  });
});
