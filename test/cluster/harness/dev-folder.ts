/** A stand-in for a clone, in which a local cluster runs on free ports. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { runProgram } from "../../support/run-program";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "./deadline";
import { EXECUTABLE, LAUNCHER } from "./executable";
import { cleanEnvironment } from "./node-process";
import { freeDevPort } from "./ports";

export class DevFolder {
  readonly path = mkdtempSync(join(tmpdir(), "balsa-dev-"));
  readonly port = freeDevPort();
  readonly env: Record<string, string | undefined> = cleanEnvironment();
  readonly #cleanUps: (() => Promise<unknown>)[] = [];

  constructor() {
    mkdirSync(join(this.path, "scripts"));
    // The build script is missing, so a command fails if it tries to build the package.
    const scripts = ["scripts/prepare.sh", "scripts/procfile.sh"];
    for (const name of ["dist", "node_modules", "package.json", ...scripts]) {
      symlinkSync(join(projectRoot, name), join(this.path, name));
    }
    const source = EXECUTABLE === LAUNCHER ? join(projectRoot, "src") : this.#installBinary();
    symlinkSync(source, join(this.path, "src"));
    const procfile = readFileSync(join(projectRoot, "Procfile"), "utf8");
    writeFileSync(join(this.path, "Procfile"), procfile.replaceAll("\n", ` --port ${this.port}\n`));
    this.env.npm_config_cache = join(this.path, "npm-cache");
    this.env.npm_config_update_notifier = "false";
    this.env.no_proxy = "127.0.0.1";
    this.env.BALSA_ENDPOINTS = [1, 2, 3].map((id) => this.address(id)).join();
  }

  /** Returns a folder on the PATH in which the binary is both `balsa` and the launcher. */
  #installBinary(): string {
    const folder = join(this.path, "bin");
    mkdirSync(folder);
    for (const name of ["balsa", "balsa.sh"]) {
      writeFileSync(join(folder, name), `#!/bin/sh\nexec "${EXECUTABLE}" "$@"\n`, { mode: 0o755 });
    }
    this.env.PATH = `${folder}:${this.env.PATH}`;
    return folder;
  }

  /** Restores the project's own Procfile, which names no port. */
  resetProcfile(): void {
    writeFileSync(join(this.path, "Procfile"), readFileSync(join(projectRoot, "Procfile")));
  }

  address(id: number): string {
    return `127.0.0.1:${this.port + id - 1}`;
  }

  /** Starts a command in its own process group, as a shell does. */
  start(command: string) {
    const options = { cwd: this.path, env: this.env, detached: true };
    const child = Bun.spawn(["sh", "-c", `exec ${command} 2>&1`], options);
    let output = "";
    const reading = (async () => {
      for await (const text of child.stdout.pipeThrough(new TextDecoderStream())) output += text;
    })();
    /** Waits until no process of the group is left, and returns the exit code. */
    const gone = async () => {
      await eventually("no process is left", EVENT_MS_MAX, async () => {
        const { stdout } = await runProgram(["ps", "-A", "-o", "pgid=,stat="]);
        return new RegExp(`^ *${child.pid} +[^Z ]`, "m").test(stdout) ? null : true;
      });
      await reading;
      return child.exited;
    };
    const signalGroup = (signal: NodeJS.Signals) => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid, signal);
      return gone();
    };
    this.#cleanUps.push(() => signalGroup("SIGKILL"));
    const prints = (pattern: RegExp) =>
      eventually(`${pattern}`, EVENT_MS_MAX, () => pattern.exec(output)).catch((error) => {
        throw new Error(`${error}\n${output}`);
      });
    return { child, gone, prints, signalGroup, output: () => output };
  }

  /** Returns the output of a shell command. Throws its error output if it fails. */
  async run(command: string): Promise<string> {
    const result = await runProgram(["sh", "-c", command], { cwd: this.path, env: this.env });
    if (result.exitCode !== 0) throw new Error(`${command}: ${result.stderr}`);
    return result.stdout.trim();
  }

  balsa(args: string): Promise<string> {
    return this.run(`src/balsa.sh ${args}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#cleanUps.map((cleanUp) => cleanUp()));
    rmSync(this.path, { recursive: true });
  }
}
