/** PostgreSQL under Patroni, as ordinary processes on this machine. */
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";

/** The path on Debian. */
const BINARIES = "/usr/lib/postgresql/15/bin";
/** PostgreSQL refuses to run as root. */
const asPostgres =
  process.getuid?.() === 0
    ? ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"]
    : [];

/** Time limit for a failover: Patroni's minimum TTL plus a margin. */
export const FAILOVER_MS_MAX = 60_000;

export class PatroniNode {
  readonly port = freePort();
  readonly #restPort = freePort();
  readonly #folder: string;
  readonly #configuration: string;
  #process: Bun.Subprocess | null = null;

  constructor(
    readonly name: string,
    { endpoints, folder }: { readonly endpoints: readonly string[]; readonly folder: string },
  ) {
    this.#folder = join(folder, name);
    this.#configuration = `${this.#folder}.yml`;
    const [rest, postgres] = [this.#restPort, this.port].map((port) => `127.0.0.1:${port}`);
    const account = (username: string) => ({ username, password: "secret" });
    const configuration = {
      scope: "test",
      name,
      restapi: { listen: rest, connect_address: rest },
      etcd3: { hosts: endpoints.join(",") },
      bootstrap: {
        dcs: { ttl: 20, loop_wait: 2, retry_timeout: 5, postgresql: { use_pg_rewind: false } },
        initdb: [{ encoding: "UTF8" }, "data-checksums"],
      },
      postgresql: {
        listen: postgres,
        connect_address: postgres,
        data_dir: this.#folder,
        bin_dir: BINARIES,
        pgpass: join(folder, `${name}.pgpass`),
        remove_data_directory_on_diverged_timelines: true,
        authentication: { superuser: account("postgres"), replication: account("replicator") },
        parameters: { unix_socket_directories: folder, fsync: "off" },
        pg_hba: ["local all all trust", "host all all 127.0.0.1/32 trust"].concat(
          "host replication all 127.0.0.1/32 trust",
        ),
      },
    };
    // JSON is valid YAML.
    writeFileSync(this.#configuration, JSON.stringify(configuration));
  }

  start(): void {
    const log = Bun.file(`${this.#folder}.log`);
    this.#process = Bun.spawn([...asPostgres, "patroni", this.#configuration], {
      stdio: ["ignore", log, log],
      env: { ...process.env, PATRONI_LOG_LEVEL: "INFO" },
    });
  }

  /** Kills Patroni and PostgreSQL together, like a machine crash. */
  async kill(): Promise<void> {
    this.#process?.kill("SIGKILL");
    await this.#process?.exited;
    const postmaster = this.#runningPostmaster();
    if (postmaster === null) throw new Error(`${this.name} has no PostgreSQL to kill`);
    process.kill(postmaster, "SIGKILL");
  }

  /** If Patroni is stopped while it starts PostgreSQL, it may leave that running. */
  async stop(): Promise<void> {
    this.#process?.kill("SIGTERM");
    await this.#process?.exited;
    const postmaster = this.#runningPostmaster();
    if (postmaster === null) return;
    process.kill(postmaster, "SIGQUIT");
    await eventually(`${this.name}'s PostgreSQL to end`, EVENT_MS_MAX, async () =>
      this.#runningPostmaster() === null ? true : null,
    );
  }

  /**
   * Returns the PID of the server for this data directory. A killed server leaves a stale PID file,
   * and another process may have reused the PID.
   */
  #runningPostmaster(): number | null {
    try {
      const [id = ""] = readFileSync(join(this.#folder, "postmaster.pid"), "utf8").split("\n");
      const command = readFileSync(`/proc/${id}/cmdline`, "utf8").split("\0");
      return command.includes(this.#folder) ? Number(id) : null;
    } catch {
      return null;
    }
  }

  async is(role: "primary" | "replica"): Promise<boolean> {
    try {
      return (await fetch(`http://127.0.0.1:${this.#restPort}/${role}`)).ok;
    } catch {
      return false;
    }
  }

  /** Waits for a role and returns the elapsed time in ms. */
  async becomes(role: "primary" | "replica"): Promise<number> {
    const startMs = performance.now();
    await eventually(`${this.name} to be ${role}`, FAILOVER_MS_MAX, async () =>
      (await this.is(role)) ? true : null,
    );
    return performance.now() - startMs;
  }

  /** Runs SQL and returns the output. */
  async query(sql: string): Promise<string> {
    const address = ["-h", "127.0.0.1", "-p", `${this.port}`, "-U", "postgres"];
    const psql = Bun.spawn([join(BINARIES, "psql"), ...address, "-Atc", sql], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    const [output, errors] = await Promise.all([
      new Response(psql.stdout).text(),
      new Response(psql.stderr).text(),
    ]);
    if ((await psql.exited) !== 0) throw new Error(errors);
    return output.trim();
  }

  /** Makes `candidate` the primary. */
  async switchoverTo(candidate: PatroniNode): Promise<void> {
    // Omit the option for the current primary. It is optional, and its name varies by version.
    const options = ["-c", this.#configuration, "switchover", "--force"];
    const run = Bun.spawnSync(["patronictl", ...options, "--candidate", candidate.name]);
    if (run.exitCode !== 0) throw new Error(`${run.stdout}${run.stderr}`);
  }

  log(): string {
    if (this.#process === null) return "not started";
    return readFileSync(`${this.#folder}.log`, "utf8").split("\n").slice(-60).join("\n");
  }
}

/** Creates two nodes in a folder that both can write to. */
export function patroniPair(endpoints: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), "balsa-patroni-"));
  chmodSync(folder, 0o777);
  mkdirSync(folder, { recursive: true });
  const one = new PatroniNode("one", { endpoints, folder });
  const two = new PatroniNode("two", { endpoints, folder });
  const dispose = async () => {
    await Promise.all([one.stop(), two.stop()]);
    rmSync(folder, { recursive: true, force: true });
  };
  return { one, two, dispose };
}
