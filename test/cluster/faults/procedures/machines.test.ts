/**
 * Follows machines.md from the installation to a restore. A machine is a network namespace, and a
 * folder that stands for its root directory. The test takes the place of scp, sudo and systemd.
 */
import { expect } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { createClient } from "../../../../src/client/index";
import { projectRoot } from "../../../architecture/source";
import { readPage } from "../../../support/markdown";
import { hasPrograms } from "../../../support/requirements";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { eventually } from "../../harness/deadline";
import { Application } from "./application";
import { createHosts } from "./hosts";
import { type Operator, procedure, section } from "./operator";

const UNIT = readPage("deploy/systemd/balsa.service");
const INSTALL = section("machines.md#Install each machine");
const CONNECT = section("machines.md#Connect").block("export");
const EXPORTS = CONNECT.replace(/^(?!export ).*/gm, "");
const REPLACE = section("machines.md#Replace a machine");
const SCHEDULE = section("machines.md#Schedule backups").block("BALSA_");
const ETCD = section("machines.md#Open the etcd port");
const hasEtcdctl = hasPrograms({ etcdctl: "etcd-client" });

const unitSetting = (name: string) => new RegExp(`^${name}=(.+)$`, "m").exec(UNIT)?.[1] ?? "";

class Machine {
  readonly endpoint: string;
  readonly #root: string;

  constructor(
    readonly operator: Operator,
    readonly name: string,
    readonly host: string,
    /** The prefix that runs a command in its network. */
    readonly on: string,
  ) {
    this.endpoint = `https://${host}:8080`;
    this.#root = operator.path(`machine-${name}`);
  }

  #confine(text: string): string {
    return text.replace(/\/(etc|usr|var)\//g, `${this.#root}$&`);
  }

  /** Runs a script as the machine's administrator. */
  async run(script: string): Promise<void> {
    for (const line of script.trim().split("\n")) {
      if (/^systemctl (start|enable --now) balsa/.test(line)) this.#start();
      else if (line === "systemctl stop balsa") await this.operator.stop(this.name, "SIGTERM");
      else if (!/^(useradd|journalctl) /.test(line)) {
        const command = this.#confine(line.replace(/^sudo -u balsa | -g balsa/, ""));
        await this.operator.run(
          `cd ${this.#root}/root; ${command.replace(/^balsa /, `${this.on} $&`)}`,
        );
      }
    }
  }

  #start(): void {
    const setup = `set -a; ${unitSetting("Environment")}; . ${unitSetting("EnvironmentFile")}`;
    const command = `${this.on} ${this.#confine(unitSetting("ExecStart"))}`;
    this.operator.start(this.name, command, this.#confine(setup));
  }

  /** Installs and starts a new machine. `edit` adapts the page's settings. */
  async install(edit?: (settings: string) => string): Promise<void> {
    await this.prepare(edit);
    await this.run(INSTALL.block("systemctl enable"));
  }

  async prepare(edit = (settings: string) => settings): Promise<void> {
    const { host, name, operator } = this;
    const folders = ["root", "etc/systemd/system", "usr/local/bin", "var/lib/balsa"];
    await operator.run(`rm -rf ${this.#root}; mkdir ${this.#root}; cd ${this.#root}
      mkdir -p ${folders.join(" ")}`);
    const copy = INSTALL.command("scp ").replace("nodes/a", `nodes/${name}`);
    await operator.run(copy.replace("scp", "cp").replace("10.0.0.1:", `${this.#root}/root`));
    await this.run(
      INSTALL.block("useradd").replace(" a/* && rm -r a", ` ${name}/* && rm -r ${name}`),
    );
    const settings = (INSTALL.block("BALSA_NAME=") + SCHEDULE + ETCD.block("BALSA_"))
      .replace("NAME=a", `NAME=${name}`)
      .replace("/mnt/backups", operator.path("backups"))
      .replaceAll(/(API|ETCD)=10.0.0.1/g, `$1=${host}`);
    const path = this.#confine("/etc/balsa/balsa.env");
    const edited = readFileSync(path, "utf8") + edit(settings);
    writeFileSync(path, this.#confine(edited));
  }
}

/** Tries every port from a machine that has no credentials, and a CA of its own. */
async function expectNoAccess(operator: Operator, on: string): Promise<void> {
  const range = `-d '{"key":"${btoa("greeting")}"}'`;
  const requests = [
    ...["get/greeting", "v1/backup", "cluster/status", "metrics"].map((path) => `8080/${path}`),
    `8080/set -d '{"key":"greeting","value":"changed"}'`,
    `8080/v1/auth/accounts -d '{"name":"other"}'`,
    `2379/v3/kv/range ${range}`,
    "9080/",
  ];
  for (const host of ["10.0.0.1", "10.0.0.2", "10.0.0.3"]) {
    const curl = (url: string) =>
      operator.run(`${on} curl -sk -m 20 -o response -w '%{http_code}' ${url} || true`);
    expect(await curl(`https://${host}:8080/livez`)).toBe("200");
    for (const request of requests) {
      expect(await curl(`http://${host}:${request}`)).toBe("000");
      expect(await curl(`https://${host}:${request}`)).toMatch(/^(000|400|401)$/);
    }
  }

  await operator.run(
    "balsa certs d=10.0.0.66 --out other; cat certs/ca.crt >> other/nodes/d/ca.crt",
  );
  const serve = `${on} balsa serve --name d --peers a=10.0.0.1:9080,d=10.0.0.66:9080`;
  for (const [flags, reason] of [
    ["--insecure plain-peers", "it connected without TLS"],
    ["--certs other/nodes/d", "signed by an untrusted CA"],
  ]) {
    const offset = operator.log("a").length;
    operator.start("d", `${serve} ${flags}`);
    await operator.logs("a", reason, offset);
    await operator.logs("d", "waiting to become a member");
    await operator.stop("d");
  }
  await operator.settled("https://10.0.0.1:8080", "abc");
}

procedure(
  "three machines survive a lost disk, a new address, two losses and a restore",
  async (operator) => {
    const prepare = section("machines.md#Prepare the files");
    await operator.run(`ln -s ${projectRoot}/deploy deploy`);
    const target = prepare.command("build:binary").split(" ").at(-1);
    await operator.run(`cp dist/balsa dist/balsa-${target}`);
    await operator.run(prepare.command("balsa certs"));
    const secret = (name: string) => operator.read(`certs/${name}`).trim();
    operator.clientOptions = { ca: secret("ca.crt"), token: `admin:${secret("admin-password")}` };
    const hosts = await createHosts(
      operator,
      [1, 2, 3, 9, 66].map((last) => `10.0.0.${last}`),
    );
    const machineAt = (name: string, host: string) =>
      new Machine(operator, name, host, hosts[host]);
    const a = machineAt("a", "10.0.0.1");
    const b = machineAt("b", "10.0.0.2");
    const c = machineAt("c", "10.0.0.3");
    const expectData = async ({ endpoint }: Machine) => {
      await operator.settled(endpoint, "abc");
      expect((await operator.client(endpoint).get("greeting"))?.value).toBe("hello");
    };
    for (const machine of [a, b, c]) await machine.install();
    await operator.settled(a.endpoint, "abc");
    const [token] = /^balsa_\S+$/m.exec(await operator.run(CONNECT)) ?? [];
    const clientOf = (...machines: Machine[]) => {
      const endpoints = machines.map(({ endpoint }) => endpoint);
      return createClient({ ca: secret("ca.crt"), endpoints, token, timeoutMs: EVENT_MS_MAX });
    };
    await using application = await Application.start(clientOf(a, b, c));
    const prometheus = section("machines.md#Add Prometheus").block("curl");
    expect(await operator.run(EXPORTS + prometheus)).toContain("balsa_build_info");
    if (hasEtcdctl) {
      await operator.run(EXPORTS + ETCD.block("etcdctl"));
      expect((await operator.client(b.endpoint).get("legacy/greeting"))?.value).toBe("hello");
    }

    await expectNoAccess(operator, hosts["10.0.0.66"]);

    await operator.stop("b");
    await b.install();
    await expectData(b);

    await operator.stop("c");
    await operator.run(REPLACE.command("balsa certs"));
    const moved = machineAt("c", "10.0.0.9");
    const withNewAddress = (settings: string) => settings.replace("c=10.0.0.3", "c=10.0.0.9");
    await moved.install(withNewAddress);
    await expectData(moved);
    await operator.run(REPLACE.command("curl"));
    await application.deploy(clientOf(moved, a, b));
    await application.verify();

    await operator.stop("ab");
    const recovery = section("machines.md#If two machines are lost");
    await moved.run(`${recovery.block("systemctl stop").trim()} > preview || test $? = 2
        grep "nothing was changed; add --yes to" preview`);
    await moved.run(recovery.block("--yes"));
    for (const machine of [a, b]) await machine.install(withNewAddress);
    await expectData(a);

    const lost = await operator.settled(a.endpoint, "abc");
    await operator.run(`${EXPORTS}
        balsa backup balsa.backup
        balsa delete greeting`);
    await operator.stop("b");
    await b.prepare(withNewAddress);
    await operator.run(`for name in a b c; do
          cp balsa.backup machine-$name/root
          echo BALSA_CLUSTER_ID=${lost.cluster_id} >> machine-$name/etc/balsa/balsa.env
        done`);
    const restore = section("machines.md#Restore a backup");
    for (const part of ["systemctl stop", "systemctl enable"]) {
      for (const machine of [a, b, moved]) await machine.run(restore.block(part));
    }
    await operator.logs("a", "restored a backup");
    await expectData(a);
    await eventually("a backup of the new cluster", EVENT_MS_MAX, async () =>
      expect(await operator.run(`${EXPORTS}balsa why`)).toContain("the last backup was stored"),
    );
    await a.run(`systemctl stop balsa\n${restore.block("rm ")}systemctl start balsa`);
    await expectData(a);
  },
);
