import { describe, expect, test } from "bun:test";
import { CertificateFiles } from "../../../src/platform/net/certificate-files";
import { CA, hasOpenssl, OpensslFolder } from "../../support/openssl";

const DAY_MS = 24 * 3_600_000;

/** The warnings of a node that starts `laterDays` from now with `node.crt` and `trusted.crt`. */
function warningsOf(folder: OpensslFolder, laterDays = 0): string[] {
  const log: string[] = [];
  new CertificateFiles({
    paths: {
      cert: folder.at("node.crt"),
      key: folder.at("node.key"),
      ca: folder.at("trusted.crt"),
    },
    use: "api",
    logger: (_, message, facts) => log.push(`${message} ${facts?.file}`.replace(folder.path, "")),
    wallMs: () => Date.now() + laterDays * DAY_MS + 1_000,
  }).watch();
  return log;
}

describe.skipIf(!hasOpenssl)("expiry warnings", () => {
  test.each([
    ["root", "trusted.crt"],
    ["issuing", "node.crt"],
    ["clients", "trusted.crt"],
  ])("name the CA %s if it expires first", async (first, file) => {
    using folder = new OpensslFolder();
    const ca = (name: string) => ({ extensions: [CA], days: name === first ? 5 : 100 });
    for (const name of ["root", "clients"]) await folder.issue(name, ca(name));
    await folder.issue("issuing", { ...ca("issuing"), issuer: "root" });
    await folder.issue("node", { issuer: "issuing" });
    folder.join("node.crt", "node.crt", "issuing.crt");
    folder.join("trusted.crt", "root.crt", "clients.crt");
    expect(warningsOf(folder)).toEqual([
      `the CA certificate "CN=${first}" for the API expires in 4 days: replace its file /${file}`,
    ]);
  });

  test("ignore a reissued CA and an expired, unrelated one", async () => {
    using folder = new OpensslFolder();
    await folder.issue("retired", { extensions: [CA], days: 1 });
    await folder.issue("root", { extensions: [CA], days: 5 });
    await folder.run("x509", "-in", "root.crt", "-key", "root.key", "-days", "90", "-out", "again");
    await folder.issue("node", { issuer: "root" });
    folder.join("trusted.crt", "retired.crt", "root.crt", "again");
    expect(warningsOf(folder, 2)).toEqual([]);
  });
});
