import { describe, expect, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { CA, hasOpenssl, KEY_TYPES, NO_KEY_IDS, OpensslFolder } from "../../support/openssl";
import { TestCli } from "./command-line";

function certs(folder: OpensslFolder, ...args: string[]) {
  const cli = new TestCli();
  // The certificates from openssl are dated by the real clock.
  Object.defineProperty(cli.network, "now", { value: Date.now() });
  return cli.run(["certs", ...args, "--out", folder.path]);
}

describe.skipIf(!hasOpenssl)("balsa certs beside another tool's files", () => {
  test.each([...KEY_TYPES])("issues and renews with an existing %s CA", async (key) => {
    for (const ids of [[], NO_KEY_IDS]) {
      using folder = new OpensslFolder();
      await folder.issue("ca", { key, subject: "/C=DE/O=Acme", extensions: [CA, ...ids] });
      for (const args of [["1=10.0.0.1"], ["--renew"]]) {
        expect(await certs(folder, ...args)).toMatchObject({ code: 0, err: "" });
        await folder.run("verify", "-purpose", "sslserver", "-CAfile", "ca.crt", "node-1.crt");
      }
    }
  });

  test("keeps a private attribute in the CA's name, and an IPv4-mapped address", async () => {
    using folder = new OpensslFolder();
    const name = ["[name]", `0.2.25.${2n ** 127n}=private`, "CN=Acme"];
    const request = ["[req]", "prompt=no", "distinguished_name=name"];
    writeFileSync(folder.at("config"), [...request, ...name].join("\n"));
    const files = ["-config", "config", "-keyout", "ca.key", "-out", "ca.crt"];
    await folder.run("req", "-x509", "-newkey", "ed25519", "-nodes", "-addext", CA, ...files);
    expect(await certs(folder, "1=[::ffff:10.0.0.1]")).toMatchObject({ code: 0, err: "" });
    await folder.run("verify", "-verify_ip", "::ffff:10.0.0.1", "-CAfile", "ca.crt", "node-1.crt");
  });

  test.each([
    ["not a CA", { extensions: ["basicConstraints=CA:FALSE"] }],
    ["not a CA", { extensions: [CA, "keyUsage=digitalSignature"] }],
    ["an intermediate CA", { extensions: [CA], issuer: "root" }],
    ["name constraints", { extensions: [CA, "nameConstraints=permitted;DNS:example.com"] }],
    ["extended key usage", { extensions: [CA, "extendedKeyUsage=serverAuth"] }],
  ])("refuses a CA whose certificates might not verify: %s, %j", async (reason, wanted) => {
    using folder = new OpensslFolder();
    await folder.issue("root", { extensions: [CA] });
    await folder.issue("ca", wanted);
    const { code, err } = await certs(folder, "1=10.0.0.1");
    expect([code, err]).toEqual([2, expect.stringContaining(reason)]);
    expect(existsSync(folder.at("node-1.key"))).toBeFalse();
  });

  test("refuses a key that is not the CA's", async () => {
    using folder = new OpensslFolder();
    for (const name of ["ca", "other"]) await folder.issue(name, { extensions: [CA] });
    folder.join("ca.key", "other.key");
    const { code, err } = await certs(folder, "1=10.0.0.1");
    expect([code, err]).toEqual([1, expect.stringContaining("the key does not match")]);
  });

  test("renews only what it issued with the folder's CA", async () => {
    using folder = new OpensslFolder();
    using elsewhere = new OpensslFolder();
    await certs(folder, "1=10.0.0.1");
    await certs(elsewhere, "2=10.0.0.2");
    await folder.issue("public", { extensions: [CA] });
    await folder.issue("api", { issuer: "public" });
    await folder.issue("by-hand", { issuer: "ca" });
    folder.join("ca-copy.crt", "ca.crt");
    folder.join("node-1.crt", "node-1.crt", "ca.crt");
    writeFileSync(folder.at("node-2.crt"), elsewhere.read("node-2.crt"));
    for (const file of ["notes.crt", "node-1.crt.new"]) writeFileSync(folder.at(file), "text");
    const skipped = ["api", "by-hand", "ca-copy", "node-2", "notes", "public"];
    const kept = [...skipped.map((name) => `${name}.crt`), "node-1.crt.new"];
    const [own, ...before] = ["node-1.crt", ...kept].map(folder.read);

    const { code, err } = await certs(folder, "--renew");
    expect(code).toBe(0);
    expect(err.match(/[\w-]+(?=\.crt:)/g)).toEqual(skipped);
    expect(kept.map(folder.read)).toEqual(before);
    expect(folder.read("node-1.crt")).not.toBe(own);
    expect(folder.read("node-1.crt")).toEndWith(folder.read("ca.crt"));
  });
});
