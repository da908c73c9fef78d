/** Certificates as other CAs issue them, on every port of two real nodes. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { createClient } from "../../../src/client/index";
import { CA, hasOpenssl, KEY_TYPES, NO_KEY_IDS, OpensslFolder } from "../../support/openssl";
import { runProgram } from "../../support/run-program";
import { balsaCommand } from "../harness/node-process";
import { freePort } from "../harness/ports";

const source = (path: string) => join(import.meta.dir, "../../../src", path);
const HOSTS = "subjectAltName=critical,DNS:localhost,IP:127.0.0.1";

function startNode(folder: OpensslFolder, id: number, cluster: string) {
  const [api, etcd] = [freePort(), freePort()];
  const flags = {
    id,
    cluster,
    api: `127.0.0.1:${api}`,
    etcd: `127.0.0.1:${etcd}`,
    data: folder.at(`data-${id}`),
    "tls-cert": folder.at("own.crt"),
    "tls-key": folder.at("own.key"),
    "tls-client-ca": folder.at("issuing.crt"),
    "peer-tls-ca": folder.at("issuing.crt"),
  };
  const args = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, `${value}`]);
  const child = Bun.spawn([...balsaCommand(), "serve", ...args], { stderr: "pipe" });
  const stop = () => {
    child.kill("SIGKILL");
    return child.exited.then(() => {});
  };
  const urls = { api: `https://localhost:${api}`, etcd: `https://localhost:${etcd}` };
  return { ...urls, stop, log: child.stderr.text(), [Symbol.asyncDispose]: stop };
}

test.skipIf(!hasOpenssl).each([...KEY_TYPES])(
  "%s certificates without subject, usages or key identifiers work under an intermediate CA",
  async (key) => {
    using folder = new OpensslFolder();
    const bare = { key, subject: "/", extensions: [HOSTS, ...NO_KEY_IDS] };
    await folder.issue("root", { key, extensions: [CA] });
    await folder.issue("issuing", { key, subject: "/O=Acme", extensions: [CA], issuer: "root" });
    await folder.issue("team", { key, extensions: [CA, ...NO_KEY_IDS], issuer: "issuing" });
    await folder.issue("own", { ...bare, issuer: "team" });
    await folder.issue("outsider", { ...bare, issuer: "root" });
    folder.join("own.crt", "own.crt", "team.crt", "issuing.crt", "root.crt");
    const cluster = `1=127.0.0.1:${freePort()},2=127.0.0.1:${freePort()}`;
    await using one = startNode(folder, 1, cluster);
    await using two = startNode(folder, 2, cluster);
    const filesOf = (name: string) => ({
      cert: folder.read(`${name}.crt`),
      key: folder.read(`${name}.key`),
    });
    const options = { endpoints: [one.api], ca: folder.read("issuing.crt"), ...filesOf("own") };
    const statusOf = (name: string, url: string) =>
      fetch(url, { tls: { ca: folder.read("root.crt"), ...filesOf(name) } }).then(
        ({ status }) => status,
        () => "closed",
      );
    for (const { api } of [one, two]) {
      while ((await statusOf("own", `${api}/readyz`)) !== 200) await Bun.sleep(100);
    }

    // A write needs both nodes, so the peer link works too.
    await createClient(options).set("a", 1);
    expect(await statusOf("own", `${two.etcd}/version`)).toBe(200);
    expect(await statusOf("outsider", `${two.api}/v1/kv`)).toBe(401);
    expect(await statusOf("outsider", `${two.etcd}/version`)).toBe("closed");

    const built = await Bun.build({ entrypoints: [source("client/index.ts")], target: "browser" });
    await Bun.write(folder.at("client.mjs"), built.outputs[0] ?? "");
    const script = `import { createClient } from "./client.mjs";
      console.log((await createClient(${JSON.stringify(options)}).get("a")).value);`;
    const onNode = ["node", "--input-type=module", "-e", script];
    expect(await runProgram(onNode, { cwd: folder.path })).toMatchObject({ stdout: "1\n" });

    await one.stop();
    expect(await one.log).not.toContain("others will not accept");
  },
  60_000,
);
