/** The steps of upgrades.md for nodes and procedures, from the files of the last release. */
import { describe, expect } from "bun:test";
import { readdirSync } from "node:fs";
import { PREVIOUS_RELEASE } from "../../../released/releases";
import { until } from "../../../support/until";
import { hasVersion } from "../../harness/earlier-version";
import { HOUR_MS } from "./application";
import { apiOf, ENDPOINTS, hostOf, procedure, read, ready } from "./named-cluster";
import { type Operator, section } from "./operator";
import { checkOut, serve } from "./previous-release";

const STEPS = section("upgrades.md#From 0.13.0");
const POLLING = { intervalMs: 100, retriesErrors: true };
const LOCAL = "127.0.0.1:8080";

/** Expects that a node refuses to start, and names `advice`. */
async function expectRefusal(operator: Operator, command: string, advice: string, setup = "") {
  operator.start("refused", command, setup);
  expect(await operator.exited("refused")).toBe(2);
  expect(operator.log("refused")).toContain(advice);
}

/** Restarts the nodes one at a time. */
async function roll(operator: Operator, names: string, commandOf: (name: string) => string) {
  for (const name of names) {
    await operator.stop(name, "SIGTERM");
    operator.start(name, commandOf(name));
    await ready(operator, apiOf(name));
  }
}

const listBackups = (operator: Operator) =>
  readdirSync(operator.path("backups")).filter((name) => name.endsWith(".backup"));

describe.skipIf(!hasVersion(PREVIOUS_RELEASE))("from the last release", () => {
  procedure("--certs, a new password and a rollback", async (operator) => {
    using released = checkOut();
    await operator.run(`${released.program} certs a=10.0.0.1,b=10.0.0.2,c=10.0.0.3
      echo first-password > password`);
    const withFiles = (program: string) => (name: string) =>
      `${serve(name, program)} --data data/${name} --admin-password-file password \
        --tls-cert certs/node-${name}.crt --tls-key certs/node-${name}.key --peer-tls-ca certs/ca.crt`;
    const withFolder = (name: string) =>
      `${serve(name, "balsa")} --data data/${name} --certs certs/nodes/${name}`;
    for (const name of "abc") operator.start(name, withFiles(released.program)(name));
    operator.clientOptions = { ca: operator.read("certs/ca.crt"), token: "admin:first-password" };
    await operator.settled(apiOf("a"), "abc");
    await operator.client(...ENDPOINTS).set("key", "kept");

    await operator.stop("a", "SIGTERM");
    const typo = "export BALSA_BACKUP_EVRY=1h";
    await expectRefusal(operator, withFiles("balsa")("a"), "BALSA_BACKUP_EVRY", typo);
    await roll(operator, "abc", withFiles("balsa"));

    await operator.stop("a", "SIGTERM");
    await expectRefusal(operator, withFolder("a"), "certs/nodes/a");
    await operator.run(STEPS.command("balsa certs"));
    await roll(operator, "abc", withFolder);
    expect(await read(operator, apiOf("a"))).toBe("kept");

    await operator.stop("a", "SIGTERM");
    await expectRefusal(operator, `${withFolder("a")} --disable-accounts yes`, "balsa auth reset");
    const reset = section("security.md#A lost token").command("balsa auth reset");
    await operator.run(`echo second-password | ${reset}`);
    await roll(operator, "a", withFolder);
    await operator.logs("a", "now has the password");

    await roll(operator, "abc", withFiles(released.program));
    await expect(read(operator, apiOf("a"))).rejects.toMatchObject({ code: "unauthenticated" });
    operator.clientOptions.token = "admin:second-password";
    expect(await read(operator, apiOf("a"))).toBe("kept");
  });

  procedure("a new node joins with http:// and without a redirect", async (operator) => {
    using released = checkOut();
    await operator.run("echo first-password > password");
    const own = (name: string) =>
      `--id ${hostOf(name)} --api ${apiOf(name)} --peer ${apiOf(name).replace("8080", "9080")} --data ${name}`;
    operator.start(
      "a",
      `${released.program} serve ${own("a")} --cluster 1=10.0.0.1:9080 --admin-password-file password`,
    );
    operator.clientOptions = { token: "admin:first-password" };
    const url = `http://${apiOf("a")}`;
    await operator.settled(url, "1");
    await using proxy = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: (request) => Response.redirect(url + new URL(request.url).pathname, 307),
    });
    const join = async (address: string, advice?: string) => {
      await operator.stop("b");
      const command = `balsa serve ${own("b")} --insecure plain-clients,plain-peers --join ${address}`;
      operator.start("b", command, "export BALSA_TOKEN=admin:first-password");
      if (advice) await operator.logs("b", advice);
    };
    await join(apiOf("a"), "http://");
    await join(proxy.url.origin, "307");
    await join(url, "is not a member yet");
    await operator.run(
      `BALSA_TOKEN=admin:first-password balsa members add 2 10.0.0.2:9080 --endpoints ${url}`,
    );
    await operator.settled(url, "12");
  });

  procedure("daily backups, an empty node and a restore", async (operator) => {
    using released = checkOut();
    const flags = "--id 1 --cluster 1=127.0.0.1:9080 --backup-to backups --backup-every 1s";
    const restart = async (command: string) => {
      await operator.stop("a", "SIGTERM");
      operator.start("a", command);
    };
    await restart(`${released.program} serve ${flags} --data a --backup-keep 1`);
    const client = operator.client(LOCAL);
    const lock = (lease: string) =>
      fetch(`http://${LOCAL}/v1/locks/lock`, { method: "POST", body: JSON.stringify({ lease }) });
    const backUp = async () => {
      const { revision } = await operator.client(LOCAL).set("key", "kept");
      const isNew = (name: string) => name.includes(`-r${revision}-`);
      return until(() => listBackups(operator).find(isNew), POLLING);
    };
    const { lease } = await client.leases.grant(HOUR_MS);
    expect((await lock(lease)).status).toBe(200);
    const first = await backUp();
    await until(() => listBackups(operator).length === 1, POLLING);
    await operator.run(`cp backups/${first} released.backup`);

    // The first backup of the day outlasts the 24 later ones.
    await restart(`balsa serve ${flags} --data a`);
    const later: string[] = [];
    while (later.length < 26) later.push(await backUp());
    await until(() => later.some((name) => !listBackups(operator).includes(name)), POLLING);
    expect(listBackups(operator)).toContain(first);

    await restart(`balsa serve ${flags} --data empty`);
    const readiness = async () => (await fetch(`http://${LOCAL}/readyz`)).text();
    await until(async () => (await readiness()).includes("--backup-to has a backup"), POLLING);

    await restart(`balsa restore released.backup ${flags} --data restored`);
    const restored = operator.client(LOCAL);
    expect((await restored.get("key")).value).toBe("kept");
    await expect(restored.leases.renew(lease)).rejects.toMatchObject({ code: "lease_not_found" });
    await restored.leases.revoke(lease);
    expect((await lock((await restored.leases.grant(HOUR_MS)).lease)).status).toBe(200);
  });

  procedure("a single node's rollback and reset", async (operator) => {
    using released = checkOut();
    const start = async (program: string, setup = "") => {
      await operator.stop("a", "SIGTERM");
      operator.start("a", `${program} serve --api ${apiOf("a")} --data a`, setup);
      await ready(operator, apiOf("a"));
    };
    await start(released.program);
    const client = operator.client(apiOf("a"));
    await client.set("key", "kept");
    const waiver = "export BALSA_INSECURE=plain-clients,no-accounts";
    await start("balsa", waiver);
    expect((await client.get("key")).value).toBe("kept");

    await operator.stop("a", "SIGTERM");
    const rollBack = `${released.program} serve --api ${apiOf("a")} --data a`;
    await expectRefusal(operator, `${rollBack} --insecure no-accounts`, "--insecure");
    await expectRefusal(operator, rollBack, "BALSA_INSECURE", waiver);
    await start(released.program);
    expect((await client.get("key")).value).toBe("kept");

    await start("balsa", `${waiver}; rm -r a`);
    expect(await read(operator, apiOf("a"))).toBeUndefined();
    await expect(client.get("key")).rejects.toMatchObject({ code: "wrong_cluster" });
    expect(await client.get("key")).toBeNull();
  });
});
