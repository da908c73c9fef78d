/** Rolls clusters of the last release to this one and back, on addresses that others can reach. */
import { describe } from "bun:test";
import { writeFileSync } from "node:fs";
import { PREVIOUS_RELEASE } from "../../../released/releases";
import { readPage } from "../../../support/markdown";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { checkOutRelease, hasVersion, KEEP_LEVEL } from "../../harness/earlier-version";
import { Application, withQueuesOf } from "./application";
import { createHosts } from "./hosts";
import {
  apiOf,
  commandOf,
  ENDPOINTS,
  INSECURE,
  procedure,
  ready,
  SERVE,
  secure,
} from "./named-cluster";
import type { Operator } from "./operator";

const MANUAL = KEEP_LEVEL.join(" ");

/** The command of the node `name` with a `balsa` program. */
const serve = (name: string, program: string) =>
  `${commandOf(name, SERVE).replace("balsa", program)} --api ${apiOf(name)} ${MANUAL}`;

/** Starts the node `name` with a `balsa` program. */
type Start = (name: string, program: string) => void;

async function found(
  operator: Operator,
  start: Start,
  released: ReturnType<typeof checkOutRelease>,
): Promise<Application> {
  for (const name of "abc") start(name, released.program);
  await operator.settled(apiOf("a"), "abc");
  const { createClient } = await import(`${released.folder}/src/client/index.ts`);
  const options = { timeoutMs: EVENT_MS_MAX, ...operator.clientOptions, endpoints: ENDPOINTS };
  return Application.start(withQueuesOf(createClient(options), operator.client(...ENDPOINTS)));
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
  procedure("a secure cluster needs only `--certs` instead of its variable", async (operator) => {
    using released = checkOutRelease();
    await secure(operator);
    const start: Start = (name, program) => {
      const folder = `certs/nodes/${name}`;
      const setting = program === released.program ? "" : `export BALSA_CERTS=${folder}`;
      operator.start(
        name,
        `${serve(name, program)} ${setting ? "" : `--certs ${folder}`}`,
        setting,
      );
    };
    await using application = await found(operator, start, released);
    await rollThereAndBack(operator, application, start, released.program);
  });

  procedure("an open cluster needs no step", async (operator) => {
    using released = checkOutRelease();
    const start: Start = (name, program) =>
      operator.start(name, `${serve(name, program)} ${INSECURE}`);
    await using application = await found(operator, start, released);
    await rollThereAndBack(operator, application, start, released.program);
  });

  procedure("the nodes of compose.yaml need no step", async (operator) => {
    using released = checkOutRelease();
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
        exec ${program} serve ${MANUAL}`;
      const command = `${hosts[addressOf(name)]} unshare --mount --uts sh -ec '${container}'`;
      operator.start(name, command, `export ${image} ${variables.join(" ")}`);
    };
    await using application = await found(operator, start, released);
    await rollThereAndBack(operator, application, start, released.program);
  });
});
