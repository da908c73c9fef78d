/** A real Prometheus that scrapes some nodes and evaluates the shipped alert rules. */
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { hasPrograms } from "../../support/requirements";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { eventually, pause } from "./deadline";
import { freePort } from "./ports";

export const hasPrometheus = hasPrograms({ prometheus: "prometheus" });

export const JOB = "balsa";
/** Replaces every range window and offset. */
export const WINDOW = "8s";
const POLL_MS = 250;

export const readMonitoringFile = (name: string): string =>
  readFileSync(join(projectRoot, "deploy/monitoring", name), "utf8");

/** The shipped rules with shorter waits and windows. Expressions and thresholds are unchanged. */
const shortenedRules = (window: string): string =>
  readMonitoringFile("alerts.yaml")
    .replaceAll(/\bfor: \d+[smh]/g, "for: 1s")
    .replaceAll(/\[\d+[smhd]\]/g, `[${window}]`)
    .replaceAll(/\boffset \d+[smh]/g, `offset ${window}`);

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [time: number, value: string];
}

interface Options {
  readonly window?: string;
  readonly editRules?: (rules: string) => string;
  readonly account?: { readonly username: string; readonly password: string };
}

interface Alert {
  readonly activeAt: string;
  readonly state: "pending" | "firing";
  readonly labels: { readonly alertname: string; readonly queue?: string };
  readonly annotations: { readonly summary: string };
}

export class Prometheus {
  readonly #folder = mkdtempSync(join(tmpdir(), "balsa-prometheus-"));
  readonly #address = `127.0.0.1:${freePort()}`;
  readonly #child: Bun.Subprocess;

  private constructor(ports: readonly number[], options: Options) {
    const { account, editRules = (rules) => rules, window = WINDOW } = options;
    this.setTargets(ports);
    const config = {
      global: { scrape_interval: "1s", evaluation_interval: "500ms" },
      rule_files: ["alerts.yaml"],
      scrape_configs: [
        { job_name: JOB, basic_auth: account, file_sd_configs: [{ files: ["targets.json"] }] },
      ],
    };
    writeFileSync(join(this.#folder, "alerts.yaml"), editRules(shortenedRules(window)));
    writeFileSync(join(this.#folder, "config.yaml"), JSON.stringify(config));
    const flags = [
      "--config.file=config.yaml",
      "--storage.tsdb.path=data",
      `--web.listen-address=${this.#address}`,
      "--log.level=error",
    ];
    this.#child = Bun.spawn(["prometheus", ...flags], { cwd: this.#folder });
  }

  /** Starts Prometheus and waits until it has scraped every port. */
  static async scraping(ports: readonly number[], options: Options = {}): Promise<Prometheus> {
    const prometheus = new Prometheus(ports, options);
    try {
      await eventually("the first scrapes", EVENT_MS_MAX, async () => {
        await pause(POLL_MS);
        return (await prometheus.query("up == 1")).length === ports.length || null;
      });
      return prometheus;
    } catch (error) {
      await prometheus[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Prometheus notices the change within a few seconds. */
  setTargets(ports: readonly number[]): void {
    const targets = ports.map((port) => `127.0.0.1:${port}`);
    const file = join(this.#folder, "targets.json");
    writeFileSync(`${file}.new`, JSON.stringify([{ targets }]));
    renameSync(`${file}.new`, file);
  }

  async query(expression: string): Promise<readonly Series[]> {
    const path = `query?query=${encodeURIComponent(expression)}`;
    return (await this.#get<{ result: readonly Series[] }>(path)).result;
  }

  async alerts(): Promise<readonly Alert[]> {
    return (await this.#get<{ alerts: readonly Alert[] }>("alerts")).alerts;
  }

  /** Waits until all these alerts have fired, and returns their summaries. */
  async firing(names: readonly string[]): Promise<readonly string[]> {
    const summaries = new Map<string, string>();
    await this.#waitForAlerts("alerts to fire", (alerts) => {
      for (const { annotations, labels, state } of alerts) {
        if (state === "firing") summaries.set(labels.alertname, annotations.summary);
      }
      return names.filter((name) => !summaries.has(name));
    });
    return names.map((name) => summaries.get(name) ?? "");
  }

  /** Waits until none of these alerts is pending or firing. */
  clear(names: readonly string[]): Promise<void> {
    return this.#waitForAlerts("alerts to clear", (alerts) =>
      names.filter((name) => alerts.some(({ labels }) => labels.alertname === name)),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.exited;
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #waitForAlerts(what: string, awaited: (alerts: readonly Alert[]) => readonly string[]) {
    await eventually(what, EVENT_MS_MAX, async () => {
      await pause(POLL_MS);
      const names = awaited(await this.alerts());
      if (names.length > 0) throw new Error(names.join(", "));
      return true;
    });
  }

  async #get<Data>(path: string): Promise<Data> {
    const response = await fetch(`http://${this.#address}/api/v1/${path}`);
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    return (await response.json()).data;
  }
}
