/** The steps of upgrades.md for nodes and procedures, from the files of the last release. */
import { describe, expect } from "bun:test";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:tls";
import { PREVIOUS_RELEASE } from "../../../released/releases";
import { credentialsOf } from "../../../support/certificates";
import { until } from "../../../support/until";
import { hasVersion } from "../../harness/earlier-version";
import { HOUR_MS } from "./application";
import { apiOf, ENDPOINTS, hostOf, INSECURE, procedure, read, ready } from "./named-cluster";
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
        --tls-cert certs/node-${name}.crt --tls-key certs/node-${name}.key \
        --peer-tls-ca certs/ca.crt`;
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
    await operator.run(`cp password ${STEPS.command("certs/admin-password")}`);
    await operator.run(STEPS.command("balsa certs --renew"));
    expect(operator.read("certs/nodes/a/admin-password")).toContain("first-password");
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

  procedure("a new node's --join, and an empty founder beside it", async (operator) => {
    using released = checkOut();
    await operator.run("echo first-password > password");
    const own = (name: string) =>
      `--id ${hostOf(name)} --api ${apiOf(name)} \
        --peer ${apiOf(name).replace("8080", "9080")} --data ${name}`;
    operator.start(
      "a",
      `${released.program} serve ${own("a")} --cluster 1=10.0.0.1:9080 \
        --admin-password-file password`,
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
      const command = `balsa serve ${own("b")} --insecure plain-clients,plain-peers \
        --join ${address}`;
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

    const foundAgain = async (names: string) => {
      await operator.stop(names);
      const command = `balsa serve ${own("a")} --cluster 1=10.0.0.1:9080 ${INSECURE}`;
      operator.start("a", command, "rm -r a");
    };
    await foundAgain("a");
    expect(await operator.exited("a")).not.toBe(0);
    expect(operator.log("a")).toContain("recorded another disk for node 1");
    await foundAgain("ab");
    operator.clientOptions = {};
    await operator.settled(url, "1");
  });

  procedure("--accept-plain needs the exceptions, and http:// in --join", async (operator) => {
    using released = checkOut();
    await operator.run(`${released.program} certs 1=10.0.0.1,2=10.0.0.2
      echo first-password > password`);
    const own = (name: string) =>
      `--id ${hostOf(name)} --api ${apiOf(name)} --peer ${apiOf(name).replace("8080", "9080")} \
        --data ${name} --accept-plain yes --peer-tls-ca certs/ca.crt \
        --tls-cert certs/node-${hostOf(name)}.crt --tls-key certs/node-${hostOf(name)}.key`;
    const founder = `serve ${own("a")} --cluster 1=10.0.0.1:9080 --admin-password-file password`;
    const exceptions = "plain-clients,plain-peers";
    operator.start("a", `${released.program} ${founder}`);
    operator.clientOptions = { token: "admin:first-password" };
    const url = `http://${apiOf("a")}`;
    await operator.client(url).set("key", "kept");

    await operator.stop("a", "SIGTERM");
    await expectRefusal(operator, `balsa ${founder}`, exceptions);
    operator.start("a", `balsa ${founder}`, `export BALSA_INSECURE=${exceptions}`);
    expect(await read(operator, url)).toBe("kept");

    const variables = `export BALSA_INSECURE=${exceptions} BALSA_TOKEN=admin:first-password`;
    operator.start("b", `balsa serve ${own("b")} --join ${url}`, variables);
    await operator.run(`${variables}; balsa members add 2 10.0.0.2:9080 --endpoints ${url}`);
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
    // The lock is free only when the old lease is gone, which would otherwise take its TTL.
    const next = await restored.leases.grant(HOUR_MS);
    expect((await lock(next.lease)).status).toBe(409);
    await restored.leases.revoke(lease);
    expect((await lock(next.lease)).status).toBe(200);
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

  procedure("a single node's default endpoint and directory", async (operator) => {
    using released = checkOut();
    operator.start("a", `${released.program} serve`);
    await operator.client(LOCAL).set("key", "kept");
    const typo = "BALSA_ENDPOINT=127.0.0.1:8081";
    expect(await operator.run(`${typo} ${released.program} get key`)).toBe("kept");
    expect(await operator.run(`${typo} balsa get key 2>&1`, 2)).toContain("BALSA_ENDPOINT");
    expect(await operator.run("balsa get key")).toBe("kept");

    await operator.stop("a", "SIGTERM");
    const command = "balsa serve --name a --peers a=127.0.0.1:9080,b=127.0.0.1:9081";
    await expectRefusal(operator, command, "has the data of a single node");
    const [flag] = /--data \S+(?= to use it)/.exec(operator.log("refused"));
    operator.start("a", `balsa serve ${flag}`);
    expect(await read(operator, LOCAL)).toBe("kept");
  });

  procedure("only a rejoin of the last release deletes set-aside files", async (operator) => {
    using released = checkOut();
    const commandWith = (program: string) => (name: string) =>
      `${serve(name, program)} --data ${name} ${program === "balsa" ? INSECURE : ""}`;
    const identity = operator.path("c/identity.balsa");
    /** Damages the node `c`, which then replaces itself. Returns its damaged identity file. */
    const rejoin = async (program: string) => {
      await operator.stop("c", "SIGTERM");
      const bytes = readFileSync(identity);
      bytes[30] ^= 1;
      writeFileSync(identity, bytes);
      operator.start("c", commandWith(program)("c"));
      await operator.logs("c", "joining the cluster as node");
      await operator.settled(apiOf("c"), "abc");
      expect(await read(operator, apiOf("c"))).toBe("kept");
      return bytes;
    };
    const isSetAside = (bytes: Buffer) =>
      readdirSync(operator.path("c"))
        .filter((name) => /^(kept|removed)-.*identity/.test(name))
        .some((name) => bytes.equals(readFileSync(operator.path(`c/${name}`))));
    for (const name of "abc") operator.start(name, commandWith(released.program)(name));
    await operator.settled(apiOf("a"), "abc");
    await operator.client(apiOf("c")).set("key", "kept");
    const first = await rejoin(released.program);
    await roll(operator, "abc", commandWith("balsa"));
    const second = await rejoin("balsa");
    expect([first, second].map(isSetAside)).toEqual([true, true]);
    await roll(operator, "abc", commandWith(released.program));
    await rejoin(released.program);
    expect(isSetAside(second)).toBe(false);
  });

  procedure("an expired client certificate needs a renewal", async (operator) => {
    using released = checkOut();
    const { ca, cert, key } = credentialsOf({ hosts: ["127.0.0.1"] });
    const files = Object.entries({ "tls-cert": cert, "tls-key": key, "tls-client-ca": ca });
    for (const [flag, text] of files) writeFileSync(operator.path(flag), text);
    const flags = files.map(([flag]) => `--${flag} ${flag}`).join(" ");
    const credentials = (notAfter?: Date) =>
      credentialsOf({ name: "app", isServer: false, ...(notAfter && { notAfter }) });
    /** Opens a watch, and returns it once its certificate has expired. */
    const watchBeyondExpiry = async () => {
      const notAfter = new Date(Date.now() + 5_000);
      const socket = connect({ host: "127.0.0.1", port: 8080, ...credentials(notAfter) });
      const watch = { text: "", closed: once(socket, "close"), socket };
      socket.on("data", (chunk) => {
        watch.text += chunk;
      });
      socket.write("GET /v1/watch?key=key HTTP/1.1\r\nHost: localhost\r\n\r\n");
      await Promise.race([once(socket, "data"), watch.closed]);
      expect(watch.text).toStartWith("HTTP/1.1 200");
      await until(() => Date.now() > notAfter.getTime() + 1_000, POLLING);
      return watch;
    };
    operator.clientOptions = credentials();
    operator.start("a", `${released.program} serve ${flags}`);
    const before = await until(watchBeyondExpiry, POLLING);
    await operator.client(LOCAL).set("key", "after the expiry");
    await until(() => before.text.includes("after the expiry"), POLLING);
    before.socket.destroy();

    await operator.stop("a", "SIGTERM");
    operator.start("a", `balsa serve ${flags}`);
    const { socket } = await until(watchBeyondExpiry, POLLING);
    await until(() => socket.destroyed, POLLING);
    expect(await read(operator, LOCAL)).toBe("after the expiry");
  });
});
