/** What the quick and the slow tests of `queue` share. */
import { createClient, type Operation } from "../../../src/client";
import { TestCli } from "./command-line";

export const position = (atMs: number) => `${atMs}`.padStart(15, "0") + "0".repeat(9);

export const job = (queue: string, state: string, id: string, value: object = { attempts: 0 }) => [
  { set: `${queue}/jobs/${id}`, value: { to: id } },
  { set: `${queue}/${state}/${id}`, value },
];
export const ready = (queue: string, id = "r", atMs = 0) =>
  job(queue, `ready/${position(atMs)}`, id);

export async function setUp(...jobs: readonly Operation[][]) {
  const cli = new TestCli();
  const { network } = cli;
  const endpoints = ["127.0.0.1:8081"];
  const client = createClient({ endpoints, surroundings: network.surroundings });
  const write = (...parts: readonly Operation[][]) =>
    network.settle(Promise.all(parts.map((then) => client.txn({ then }))));
  await write(...jobs);
  const names = async (...args: string[]) =>
    (await cli.json(["queue", ...args])).out.items.map(({ name }) => name);
  return { cli, client, names, network, write };
}
