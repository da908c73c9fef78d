/** The cluster of the manual's examples: the nodes a, b and c at 10.0.0.1 to 10.0.0.3. */
import { test } from "bun:test";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually, pause } from "../../harness/deadline";
import { Operator, section } from "./operator";

export const procedure = (title: string, play: (operator: Operator) => Promise<void>) =>
  test(title, () => Operator.run(play), 400_000);

export const SERVE = section("membership.md#Membership")
  .command("balsa serve")
  .replace(/ --api .*/, "");
export const hostOf = (name: string) => "abcde".indexOf(name) + 1;
export const apiOf = (name: string) => `10.0.0.${hostOf(name)}:8080`;
export const ENDPOINTS = [..."abc"].map(apiOf);

/** In `flags`, `$name` is the name of each node. */
export function start(operator: Operator, names: string, flags = "", serve = SERVE): void {
  for (const name of names) {
    const own = `--api ${apiOf(name)} --data data/${name} ${flags.replaceAll("$name", name)}`;
    operator.start(name, `${serve.replace("--name a", `--name ${name}`)} ${own}`);
  }
}

/** Waits for `/readyz`, which is all that a rolling restart waits for. */
export async function ready(operator: Operator, endpoint: string): Promise<void> {
  const { ca } = operator.clientOptions;
  const url = operator.localize(`${ca ? "https" : "http"}://${endpoint}/readyz`);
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
export async function found(operator: Operator): Promise<string> {
  start(operator, "abc");
  const { cluster_id } = await operator.settled(apiOf("b"), "abc");
  await operator.client(apiOf("b")).set("key", "kept");
  await read(operator, apiOf("b"));
  return cluster_id;
}

export const read = async (operator: Operator, endpoint: string, key = "key") =>
  (await operator.client(endpoint).get(key))?.value;
