/** The cluster of the manual's examples: the nodes a, b and c at 10.0.0.1 to 10.0.0.3. */
import { test } from "bun:test";
import { Operator, section } from "./operator";

export const procedure = (title: string, play: (operator: Operator) => Promise<void>) =>
  test(title, () => Operator.run(play), 400_000);

export const SERVE = section("membership.md#Membership")
  .command("balsa serve")
  .replace(/ --api .*/, "");
export const hostOf = (name: string) => "abc".indexOf(name) + 1;
export const apiOf = (name: string) => `10.0.0.${hostOf(name)}:8080`;

export function start(operator: Operator, names: string, flags = "", serve = SERVE): void {
  for (const name of names) {
    const own = `--api ${apiOf(name)} --data data/${name} ${flags}`;
    operator.start(name, `${serve.replace("--name a", `--name ${name}`)} ${own}`);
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
