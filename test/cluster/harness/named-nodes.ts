/** Real nodes that have only `--name` and `--peers`, and a client that writes all the time. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ClientOptions, createClient } from "../../../src/client/index";
import { isProvisional } from "../../../src/model/cluster-id";
import { clusterId } from "../../../src/model/types";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually, pause } from "./deadline";
import { NodeProcess } from "./node-process";
import { freePort } from "./ports";

export class NamedNodes {
  readonly folder = mkdtempSync(join(tmpdir(), "balsa-named-"));
  /** Further flags and environment variables for the next starts. */
  flagsOf: (name: string) => readonly string[] = () => [];
  variables: readonly string[] = [];
  clientOptions: Partial<ClientOptions> = {};
  readonly #ports = new Map<string, { api: number; peer: number }>();
  readonly #nodes = new Map<string, NodeProcess>();

  portsOf(name: string) {
    const ports = this.#ports.get(name) ?? { api: freePort(), peer: freePort() };
    this.#ports.set(name, ports);
    return ports;
  }

  urlOf(name: string): string {
    return `${this.clientOptions.ca ? "https" : "http"}://127.0.0.1:${this.portsOf(name).api}`;
  }

  /** Each letter of `names` is a node. */
  peersOf(names: string): string {
    return [...names].map((name) => `${name}=127.0.0.1:${this.portsOf(name).peer}`).join();
  }

  client(names: string) {
    const endpoints = [...names].map((name) => this.urlOf(name));
    return createClient({ ...this.clientOptions, endpoints });
  }

  node(name: string): NodeProcess {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`${name} was never started`);
    return node;
  }

  start(names: string, listed = names): void {
    for (const name of names)
      this.startWith(name, ["--name", name, "--peers", this.peersOf(listed)]);
  }

  startWith(name: string, flags: readonly string[], command?: readonly string[]): void {
    const { api: apiPort, peer: peerPort } = this.portsOf(name);
    const node = new NodeProcess({
      ...{ id: 0, founders: null, apiPort, peerPort, isNamed: true, command },
      dataDirectory: join(this.folder, name),
      logFile: join(this.folder, `${name}.log`),
      flags: [...flags, ...this.flagsOf(name)],
      wrapper: ["env", ...this.variables],
    });
    this.#nodes.set(name, node);
    node.start();
  }

  async stop(names: string): Promise<void> {
    await Promise.all([...names].map((name) => this.node(name).stop()));
  }

  async wipe(name: string): Promise<void> {
    await this.node(name).kill();
    rmSync(this.node(name).options.dataDirectory, { recursive: true });
  }

  /** Kills a node and flips a bit in the first record of the file whose name has `prefix`. */
  async corrupt(name: string, prefix: string): Promise<void> {
    await this.node(name).kill();
    const [path = ""] = this.#filesOf(name, prefix);
    const bytes = readFileSync(path);
    bytes.writeUInt8(bytes.readUInt8(30) ^ 1, 30);
    writeFileSync(path, bytes);
  }

  clearDamageRecords(name: string): void {
    for (const path of this.#filesOf(name, "damage-")) rmSync(path);
  }

  #filesOf(name: string, prefix: string): readonly string[] {
    const names = readdirSync(join(this.folder, name)).filter((file) => file.startsWith(prefix));
    return names.sort().map((file) => join(this.folder, name, file));
  }

  /** Waits until a node's log has `text`. */
  logs(name: string, text: string): Promise<true> {
    const hasText = () => this.node(name).log().includes(text) || null;
    return eventually(`${name} to log "${text}"`, EVENT_MS_MAX, hasText);
  }

  ready(name: string): Promise<unknown> {
    return eventually(`${name} to read`, EVENT_MS_MAX, () => this.client(name).count(""));
  }

  /** Waits until each of `names` reports exactly these healthy voters. Returns the last report. */
  async settled(names: string) {
    const settledAt = (own: string) =>
      eventually(`${own} to report the voters ${names}`, EVENT_MS_MAX, async () => {
        const view = await this.client(own).members.list({ timeoutMs: 2_000 });
        const voters = view.members.map(({ healthy, name, state }) =>
          healthy && state === "voter" ? (name ?? "?") : "?",
        );
        // A restored cluster gets its final ID from its first leader.
        const isFinal = view.committed && !isProvisional(clusterId(view.cluster_id));
        return isFinal && voters.sort().join("") === names ? view : null;
      });
    let view = await settledAt(names.slice(0, 1));
    const { cluster_id: first } = view;
    for (const name of names.slice(1)) {
      view = await settledAt(name);
      if (view.cluster_id !== first) throw new Error(`${name} is in a second cluster`);
    }
    return view;
  }

  /** Writes until `stop` is called, which returns the acknowledged keys. */
  load(names: string) {
    const client = this.client(names);
    const keys: string[] = [];
    let isOver = false;
    const writing = (async () => {
      for (let count = 0; !isOver; count++) {
        const key = `load/${count}`;
        const isWritten = await client.set(key, count).then(Boolean, () => false);
        if (isWritten) keys.push(key);
        await pause(20);
      }
      return keys;
    })();
    const stop = () => {
      isOver = true;
      return writing;
    };
    return { stop, [Symbol.asyncDispose]: () => stop().then(() => {}) };
  }

  /** Runs `test`, prints the logs if it fails, and removes all processes and files. */
  static async run(test: (nodes: NamedNodes) => Promise<void>): Promise<void> {
    const nodes = new NamedNodes();
    try {
      await test(nodes);
    } catch (error) {
      for (const [name, node] of nodes.#nodes) console.error(`--- ${name}\n${node.logTail()}`);
      throw error;
    } finally {
      await Promise.all([...nodes.#nodes.values()].map((node) => node.kill()));
      rmSync(nodes.folder, { recursive: true });
    }
  }
}
