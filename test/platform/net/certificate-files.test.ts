import { afterEach, describe, expect, test } from "bun:test";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Credentials } from "../../../src/base/certificates";
import { isIssuedBy } from "../../../src/base/pem";
import { nodeId } from "../../../src/model/types";
import { CertificateFiles } from "../../../src/platform/net/certificate-files";
import { credentialsOf, ours, PAST, TOMORROW, theirs } from "../../support/certificates";

const folders: string[] = [];
afterEach(() => {
  for (const folder of folders.splice(0)) rmSync(folder, { recursive: true });
});

/** Sets up certificate files that initially contain `first`, and captures the log. */
function station(first: Credentials, options = {}) {
  const folder = mkdtempSync(join(tmpdir(), "balsa-tls-files-"));
  folders.push(folder);
  const paths = { cert: join(folder, "c"), key: join(folder, "k"), ca: join(folder, "a") };
  const write = (files: Partial<Credentials>) => {
    for (const name of ["cert", "key", "ca"] as const) {
      if (files[name] !== undefined) writeFileSync(paths[name], files[name]);
    }
  };
  write(first);
  const log: string[] = [];
  const clock = { nowMs: Date.now() };
  const files = new CertificateFiles({
    paths,
    use: "peer",
    logger: (level, message, facts = {}) => log.push([level, message, facts.because].join(" ")),
    wallMs: () => clock.nowMs,
    node: nodeId(1),
    ...options,
  });
  return { clock, files, log, paths, write };
}

const DAY_MS = 24 * 3_600_000;
const inDays = (days: number) => new Date(Date.now() + days * DAY_MS);
const lasting = (days: number) => credentialsOf({ notAfter: inDays(days) });
const loaded = (files: Credentials) => ({ ...files, allowPartialTrustChain: true });
const KEPT = "warn cannot reload the certificate for the peer port; keeping the old one";

describe("certificate files", () => {
  test("are reloaded once both the certificate and the key are written", async () => {
    const [old, renewed] = [lasting(30), lasting(60)];
    const { files, log, write } = station(old);
    let renewals = 0;
    files.onRenewed(() => renewals++);
    await files.poll();
    write({ cert: renewed.cert });
    await files.poll();
    expect([files.credentials, renewals, log]).toEqual([loaded(old), 0, []]);
    write({ key: renewed.key });
    await files.poll();
    await files.poll();
    expect([files.credentials, renewals]).toEqual([loaded(renewed), 1]);
    expect(log).toEqual(["info loaded a new certificate for the peer port "]);
  });

  test("of a named node are not replaced by those of another", async () => {
    const peers = ["a", "b"].map((name) => ({ name, address: `${name}.example:9080` }));
    const [old, other, renewed] = ["a", "b", "a"].map((name) =>
      credentialsOf({ name: `node-${name}` }),
    );
    const { files, write } = station(old, { node: null, naming: { ...peers[0], peers } });
    for (const [written, expected] of [
      [other, old],
      [renewed, renewed],
    ]) {
      write(written);
      await files.poll();
      await files.poll();
      expect(files.credentials).toEqual(loaded(expected));
    }
  });

  test("of the API are not replaced by ones without the advertised host", async () => {
    const [old, other] = ["10.0.0.1", "10.0.0.2"].map((host) => credentialsOf({ hosts: [host] }));
    const { files, log, write } = station(old, { use: "api", node: undefined, host: "10.0.0.1" });
    write(other);
    await files.poll();
    await files.poll();
    expect(files.credentials.cert).toBe(old.cert);
    expect(log.at(-1)).toContain("not valid for 10.0.0.1");
  });

  const old = lasting(30);
  const half = theirs.certificate.slice(0, 200);
  const wrong: readonly (readonly [what: string, files: Partial<Credentials>, reason: string])[] = [
    ["half a certificate", { cert: old.cert.slice(0, 200) }, ""],
    ["half an authority", { ca: ours.certificate.slice(0, 200) }, ""],
    ["an oversized authority", { ca: ours.certificate.padEnd(2 ** 24 + 1) }, ""],
    ["no authority", { ca: "" }, ""],
    ["another key", { key: lasting(30).key }, "the key does not match the certificate"],
    ["an expired certificate", credentialsOf({ notAfter: PAST }), "it has expired"],
    ["one from tomorrow on", credentialsOf({ notBefore: TOMORROW }), "it is not valid yet"],
    ["that of another node", credentialsOf({ name: "node-2" }), "it belongs to node-2"],
    [
      "one of another authority",
      credentialsOf({ authority: theirs }),
      "its CA has expired or is missing",
    ],
    ["another authority alone", { ca: theirs.certificate }, "its CA has expired or is missing"],
    ["a client's", credentialsOf({ isServer: false }), "it lacks the extended key usage"],
    ["a damaged second authority", { ca: ours.certificate + half }, "the certificate in"],
  ];
  test.each(wrong)(
    "with %s are reported once, and the old certificate stays in use",
    async (_, changed, reason) => {
      const { files, log, write } = station(old);
      write(changed);
      for (let times = 0; times < 4; times++) await files.poll();
      expect(files.credentials).toEqual(loaded(old));
      expect(log).toHaveLength(1);
      expect(log[0]).toStartWith(`${KEPT} ${reason}`);
      // Later, too, as the next start will find the same files.
      expect(log[0]).toEndWith(String(files.certError));
      write(old);
      await files.poll();
      expect(files.certError).toBeNull();
    },
  );

  test("shared by both ports are not reloaded for the API if peers would reject them", async () => {
    const { files: peerFiles, paths, write } = station(old);
    const common = { use: "api", logger() {}, wallMs: Date.now, paths: { ...paths, ca: null } };
    const [shared, own] = [
      new CertificateFiles({ ...common, peerFiles }),
      new CertificateFiles(common),
    ];
    const foreign = credentialsOf({ authority: theirs });
    write(foreign);
    for (const files of [shared, own]) await files.poll();
    expect([shared.credentials.cert, own.credentials.cert]).toEqual([old.cert, foreign.cert]);
  });

  test("are not trusted after their CA expires", () => {
    const { cert } = old;
    expect(isIssuedBy({ ca: ours.certificate, chain: cert }, Date.now())).toBeTrue();
    expect(
      isIssuedBy({ ca: ours.certificate, chain: cert }, Date.now() + 366 * DAY_MS),
    ).toBeFalse();
  });

  test("of another node cause a warning at startup", () => {
    const { files, log } = station(credentialsOf({ name: "node-2", notAfter: inDays(30) }));
    files.watch();
    const what = "others will not accept the certificate for the peer port";
    expect(log).toEqual([`warn ${what} it belongs to node-2`]);
  });

  test("are not replaced if a renewal listener throws", async () => {
    const { files, log, write } = station(old);
    files.onRenewed(() => {
      throw new Error("no");
    });
    write(lasting(60));
    await files.poll();
    await files.poll();
    expect([files.credentials, log]).toEqual([loaded(old), [`${KEPT} no`]]);
  });

  test("that expire soon cause one warning a day", async () => {
    const { clock, files, log } = station(lasting(30));
    clock.nowMs += 15 * DAY_MS;
    await files.poll();
    expect(log).toEqual([]);
    clock.nowMs += 2 * DAY_MS;
    for (let hours = 0; hours < 48; hours++) {
      await files.poll();
      clock.nowMs += DAY_MS / 24;
    }
    const end = "warn the certificate for the peer port expires in";
    expect(log).toEqual([`${end} 12 days: replace its file `, `${end} 11 days: replace its file `]);
  });

  const marked = (text: string) => `\ufeff${text}`;
  const indented = (text: string) => text.replaceAll(/^/gm, "  ");
  const forms: readonly (readonly [how: string, save: (own: typeof old) => object])[] = [
    ["with Windows' ends of lines", ({ cert }) => ({ cert: cert.replaceAll("\n", "\r\n") })],
    [
      "marked as UTF-8",
      ({ ca, cert, key }) => ({ ca: marked(ca), cert: marked(cert), key: marked(key) }),
    ],
    ["in UTF-16", ({ cert }) => ({ cert: Buffer.from(marked(cert), "utf16le") })],
    ["behind a description", ({ cert }) => ({ cert: `Bag Attributes\nsubject=CN=x\n${cert}` })],
    ["behind that of the authority", ({ cert }) => ({ cert: ours.certificate + cert })],
    ["joined without a new line", ({ cert }) => ({ cert: cert.trim() + ours.certificate })],
    ["joined with a mark between", ({ cert }) => ({ cert: marked(cert) + marked(cert) })],
    ["indented", ({ cert, key }) => ({ cert: indented(cert), key: indented(key) })],
    ["in one line of a setting", ({ cert }) => ({ cert: cert.replaceAll("\n", "\\n") })],
  ];
  test.each(forms)("may hold certificates %s", async (_, save) => {
    const own = lasting(60);
    const { files, write } = station(old);
    write({ ...own, ...save(own) });
    await files.poll();
    const { cert, key } = files.credentials;
    const shown = new X509Certificate(cert);
    expect(shown.checkPrivateKey(createPrivateKey(key))).toBe(true);
    expect(shown.fingerprint256).toBe(new X509Certificate(own.cert).fingerprint256);
  });

  test("with unexpected contents cause an error that names the contents", () => {
    const { cert, key } = old;
    const cipher = {
      type: "pkcs8",
      format: "pem",
      cipher: "aes-256-cbc",
      passphrase: "x",
    } as const;
    const locked = createPrivateKey(key).export(cipher).toString();
    const start = (files: Partial<Credentials>) => () => station({ ...old, ...files });
    expect(start({ cert: key, key: cert })).toThrow("are two files swapped?");
    expect(start({ cert: key })).toThrow("holds a private key and no certificate");
    expect(start({ key: locked })).toThrow(/the key in .* is encrypted/);
    expect(start({ cert: cert.slice(0, 200) })).toThrow(/the certificate in .* is damaged/);
  });

  test("without a certificate prevent startup", () => {
    expect(() => station({ cert: "x", key: "y", ca: "z" })).toThrow("the peer port");
  });
});
