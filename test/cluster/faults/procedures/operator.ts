/** Runs the commands of the manual as they are written, in a shell and a temporary folder. */
import { expect } from "bun:test";
import {
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type ClientOptions, createClient } from "../../../../src/client/index";
import { readPage } from "../../../support/markdown";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually, pause } from "../../harness/deadline";
import { balsaCommand, cleanEnvironment } from "../../harness/node-process";
import { testInOwnNetwork } from "./own-network";

const POLL_MS = 200;

/** The code in a section of a page, such as `recovery.md#Lost majority` or `tls.md#TLS`. */
export function section(reference: string) {
  const [page, heading] = reference.split("#");
  const parts = readPage(`docs/operations/${page}`)
    .replaceAll("\\\n", "")
    .split(/^#+ (?=[A-Z]|nginx |etcd's )/m);
  const text = parts.find((part) => part.startsWith(`${heading}\n`)) ?? "";
  const fence = /^ *```\w*\n(.*?)^ *```$/gms;
  const blocks = [...text.matchAll(fence)].map(([, code = ""]) => code);
  const spans = [...text.replace(fence, "").matchAll(/`([^`]+)`/g)].map(([, code = ""]) => code);
  const lines = blocks.flatMap((code) =>
    code.split("\n").map((line) => line.replace(/^ *\$ /, "")),
  );
  const finder = (candidates: readonly string[]) => (part: string) => {
    const found = candidates.find((code) => code.includes(part));
    if (found === undefined) throw new Error(`${reference} has no code with "${part}"`);
    return found;
  };
  return { block: finder(blocks), command: finder([...lines, ...spans]) };
}

/** Removes what differs between runs: numbers, units, IDs, the leader and column widths. */
const shapeOf = (text: string): string =>
  text
    .replace(/\b[\da-f]*\d[\da-f.]*/g, "0")
    .replace(/\bkeys\b/g, "key")
    .replace(/\bKiB\b/g, "bytes")
    .replace(/\b([Nn]ode) [a-f]\b/g, "$1 _")
    .replace(/\b(healthy|leads|Leader|Follower)\b/g, "_")
    .replace(/\s+/g, " ")
    .trim();

export class Operator {
  readonly folder = mkdtempSync(join(tmpdir(), "balsa-procedure-"));
  /** Environment variables for later commands. Nodes run elsewhere, and do not get them. */
  readonly variables: Record<string, string> = {};
  clientOptions: Partial<ClientOptions> = {};
  readonly #processes = new Map<string, Bun.Subprocess>();

  constructor() {
    mkdirSync(this.path("dist"));
    const script = `#!/bin/sh\nexec "${balsaCommand().join('" "')}" "$@"\n`;
    writeFileSync(this.path("dist/balsa"), script, { mode: 0o755 });
  }

  path(name: string): string {
    return join(this.folder, name);
  }

  read(name: string): string {
    return readFileSync(this.path(name), "utf8");
  }

  #spawn<Output extends number | "pipe">(script: string, output: Output, variables = {}) {
    const PATH = `${this.path("dist")}:${process.env.PATH}`;
    const env = { ...cleanEnvironment(), ...variables, PATH };
    const command = ["sh", "-ec", script.replaceAll("npx balsa", "balsa")];
    return Bun.spawn(command, { cwd: this.folder, env, stdout: output, stderr: output });
  }

  /** Returns the standard output. Throws if the script exits with another code. */
  async run(script: string, expectedCode = 0): Promise<string> {
    const child = this.#spawn(script, "pipe", this.variables);
    const [out, err] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    const code = await child.exited;
    if (code !== expectedCode) throw new Error(`${script} exited with ${code}:\n${out}${err}`);
    return out;
  }

  /**
   * Runs each `$` line of a console block, and checks the shape of the output below it. Returns the
   * last output.
   */
  async replay(block: string, expectedCode = 0): Promise<string> {
    let printed = "";
    for (const step of block.split(/^ *\$ /m).slice(1)) {
      const [command = "", ...shown] = step.split("\n");
      printed = await this.run(`{ ${command}; } 2>&1`, expectedCode);
      for (const part of shown.flatMap((line) => line.split("…"))) {
        expect(shapeOf(printed)).toContain(shapeOf(part));
      }
    }
    return printed;
  }

  /** Starts a node in the background. `setup` runs first, in the same shell. Returns its PID. */
  start(name: string, command: string, setup = ""): number {
    const log = openSync(this.path(`${name}.log`), "w");
    const child = this.#spawn(`${setup}\nexec ${command}`, log);
    this.#processes.set(name, child);
    closeSync(log);
    return child.pid;
  }

  /** Each letter of `names` is a node. */
  async stop(names: Iterable<string>, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const children = [...names].map((name) => this.#processes.get(name));
    for (const child of children) child?.kill(signal);
    await Promise.all(children.map((child) => child?.exited));
  }

  /** Runs `script` while a node is suspended, as for a snapshot of its volume. */
  async whileFrozen(name: string, script: string): Promise<void> {
    const child = this.#processes.get(name);
    child?.kill("SIGSTOP");
    await this.run(script).finally(() => child?.kill("SIGCONT"));
  }

  exited(name: string): Promise<number> {
    const exitCode = () => this.#processes.get(name)?.exitCode ?? null;
    return eventually(`${name} to exit`, EVENT_MS_MAX, exitCode);
  }

  /** The output of the node's latest start. */
  log(name: string): string {
    return this.read(`${name}.log`);
  }

  /** Waits until the node's log has `text` after the position `offset`. */
  logs(name: string, text: string, offset = 0): Promise<true> {
    const hasText = () => this.log(name).includes(text, offset) || null;
    return eventually(`${name} to log "${text}"`, EVENT_MS_MAX, hasText);
  }

  client(...endpoints: readonly string[]) {
    return createClient({ timeoutMs: EVENT_MS_MAX, ...this.clientOptions, endpoints });
  }

  /** Waits until the node at `endpoint` reports exactly these healthy voters, by name or ID. */
  settled(endpoint: string, names: string) {
    return eventually(`${endpoint} to report the voters ${names}`, EVENT_MS_MAX, async () => {
      await pause(POLL_MS);
      const view = await this.client(endpoint).members.list({ timeoutMs: 2_000 });
      const voters = view.members.map(({ healthy, id, name, state }) =>
        healthy && state === "voter" ? (name ?? id) : "?",
      );
      return view.committed && view.leader_id && voters.sort().join("") === names ? view : null;
    });
  }

  /** Runs `play`, prints the logs if it fails, and removes all processes and files. */
  static async run(play: (operator: Operator) => Promise<void>): Promise<void> {
    const operator = new Operator();
    const names = () => [...operator.#processes.keys()];
    try {
      await play(operator);
    } catch (error) {
      for (const name of names()) console.error(`--- ${name}\n${operator.log(name).slice(-2_000)}`);
      throw error;
    } finally {
      await operator.stop(names());
      rmSync(operator.folder, { recursive: true });
    }
  }
}

export const procedure = (title: string, play: (operator: Operator) => Promise<void>) =>
  testInOwnNetwork(title, () => Operator.run(play));
