/** Certificates from another tool than `balsa certs`, in a temporary folder. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hasImplementation } from "./requirements";
import { runProgram } from "./run-program";

export const hasOpenssl = hasImplementation(["openssl", "version"], "OpenSSL");

/** The command that writes each kind of key: SEC1, PKCS#1 and PKCS#8. */
const KEYS = {
  ec: ["ecparam", "-genkey", "-name", "secp384r1"],
  rsa: ["genrsa", "-traditional"],
  ed25519: ["genpkey", "-algorithm", "ed25519"],
};
export const KEY_TYPES = ["ec", "rsa", "ed25519"] as const;
export const CA = "basicConstraints=critical,CA:TRUE";
export const NO_KEY_IDS = ["subjectKeyIdentifier=none", "authorityKeyIdentifier=none"];

interface Wanted {
  readonly subject?: string;
  readonly extensions?: readonly string[];
  /** Self-signed if absent. */
  readonly issuer?: string;
  readonly key?: keyof typeof KEYS;
  readonly days?: number;
}

export class OpensslFolder implements Disposable {
  readonly path = mkdtempSync(join(tmpdir(), "balsa-openssl-"));

  at = (file: string) => join(this.path, file);
  read = (file: string) => readFileSync(this.at(file), "utf8");
  /** Writes the concatenation of `parts` to `file`. */
  join = (file: string, ...parts: string[]) =>
    writeFileSync(this.at(file), parts.map(this.read).join(""));

  async run(...args: string[]): Promise<void> {
    const { exitCode, stderr } = await runProgram(["openssl", ...args], { cwd: this.path });
    if (exitCode !== 0) throw new Error(`openssl ${args[0]}: ${stderr}`);
  }

  /** Writes `name.crt` and `name.key`. */
  async issue(name: string, wanted: Wanted): Promise<void> {
    const { days = 100, extensions = [], issuer, key = "ec", subject = `/CN=${name}` } = wanted;
    writeFileSync(this.at("extensions"), extensions.join("\n"));
    await this.run(...KEYS[key], "-out", `${name}.key`);
    await this.run("req", "-new", "-key", `${name}.key`, "-subj", subject, "-out", "request");
    const signer = issuer
      ? ["-CA", `${issuer}.crt`, "-CAkey", `${issuer}.key`]
      : ["-key", `${name}.key`];
    const files = ["-in", "request", "-extfile", "extensions", "-out", `${name}.crt`];
    await this.run("x509", "-req", "-days", `${days}`, ...signer, ...files);
  }

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true });
  }
}
