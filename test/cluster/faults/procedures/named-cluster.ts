/** The cluster of the manual's examples: the nodes a, b and c at 10.0.0.1 to 10.0.0.3. */
import { existsSync } from "node:fs";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually, pause } from "../../harness/deadline";
import { type Operator, section } from "./operator";

export { procedure } from "./operator";

const TLS = section("tls.md#TLS");
/** The command of a node, without its API address and its certificates. */
export const SERVE = section("membership.md#Membership")
  .command("balsa serve")
  .replace(/ --api .*/, "");
export const INSECURE = "--insecure plain-clients,plain-peers,no-accounts";
export const hostOf = (name: string) => "abcde".indexOf(name) + 1;
export const apiOf = (name: string) => `10.0.0.${hostOf(name)}:8080`;
export const ENDPOINTS = [..."abc"].map(apiOf);

/** Turns a command that the manual shows for the node `shown` into that of the node `name`. */
export const commandOf = (name: string, command: string, shown = "a") =>
  command
    .replace(new RegExp(`(--name |/)${shown}\\b`, "g"), `$1${name}`)
    .replace(/(--(?:api|etcd) \S+\.)\d+/g, `$1${hostOf(name)}`);

/** Creates the certificates, unless they exist, and signs later commands and clients in. */
export async function secure(operator: Operator): Promise<void> {
  if (!existsSync(operator.path("certs"))) await operator.run(TLS.command("balsa certs"));
  const exported = await operator.run(`${TLS.block("export ")}env`);
  for (const [, name, value] of exported.matchAll(/^(BALSA_\w+)=(.*)$/gm)) {
    operator.variables[name] = value;
  }
  const { BALSA_TOKEN: token } = operator.variables;
  operator.clientOptions = { ca: operator.read("certs/ca.crt"), token };
}

/** In `flags`, `$name` is the name of each node. It has `--certs` unless they have `--insecure`. */
export function start(operator: Operator, names: string, flags = "", serve = SERVE): void {
  const certs = flags.includes("--insecure") ? "" : "--certs certs/nodes/$name";
  for (const name of names) {
    const own = `--api ${apiOf(name)} --data data/$name ${certs} ${flags}`;
    operator.start(name, `${commandOf(name, serve)} ${own.replaceAll("$name", name)}`);
  }
}

/** Waits for `/readyz`, which is all that a rolling restart waits for. */
export async function ready(operator: Operator, endpoint: string): Promise<void> {
  const { ca } = operator.clientOptions;
  const url = `${ca ? "https" : "http"}://${endpoint}/readyz`;
  await eventually(`${endpoint} to be ready`, EVENT_MS_MAX, async () => {
    await pause(100);
    return (await fetch(url, { tls: { ca } })).ok || null;
  });
}

/** Restarts the nodes one at a time. */
export async function restart(operator: Operator, names: string, flags = "", serve = SERVE) {
  for (const name of names) {
    await operator.stop(name, "SIGTERM");
    start(operator, name, flags, serve);
    await ready(operator, apiOf(name));
  }
}

/** Founds a cluster whose node b has a key, and returns its ID. */
export async function found(operator: Operator, flags = ""): Promise<string> {
  if (!flags.includes("--insecure")) await secure(operator);
  start(operator, "abc", flags);
  const { cluster_id } = await operator.settled(apiOf("b"), "abc");
  await operator.client(apiOf("b")).set("key", "kept");
  await read(operator, apiOf("b"));
  return cluster_id;
}

export const read = async (operator: Operator, endpoint: string, key = "key") =>
  (await operator.client(endpoint).get(key))?.value;
