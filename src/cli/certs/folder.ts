/**
 * A folder with the certificates of a cluster: `ca.crt` and `ca.key` of its authority, and the same
 * pair for every node and client that it vouches for.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, renameSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  certificateIn,
  expiryMsOf,
  isSignedBy,
  ownFirst,
  privateKeyIn,
  readPem,
} from "../../base/pem";
import { UsageError } from "../exit-codes";
import {
  type CertificateOptions,
  isMadeByBalsa,
  issue,
  type KeyAndCertificate,
  makeAuthority,
  whyUnfitToIssue,
} from "./x509";

/** The node or client that a certificate names. */
export type Holder = Pick<CertificateOptions, "hosts" | "isServer" | "name">;

export interface Issued {
  /** Paths, with that of the folder before them. */
  readonly files: readonly string[];
  readonly notAfter: Date;
  /** Certificate files that were not renewed, because `balsa certs` did not make them here. */
  readonly skipped: readonly string[];
}

const DAY_MS = 24 * 3_600_000;
const AUTHORITY_DAYS = 3_650;
/** Clocks of other machines may be behind. **Units**: ms. */
const BACKDATED_MS = 3_600_000;
const FIRST_CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----\r?\n?/;
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";

export class CertificateFolder {
  constructor(
    private readonly folder: string,
    private readonly nowMs: number,
  ) {}

  /**
   * Writes a certificate and a key for each of `holders`, and those of the authority where the
   * folder has none. **Errors**: `UsageError` where one of the files exists; then none is written.
   */
  add(holders: readonly Holder[], days: number): Issued {
    const names = holders.map(({ name }) => name);
    const taken = names.flatMap(filesOf).find((file) => existsSync(join(this.folder, file)));
    if (taken !== undefined) {
      throw new UsageError(`${join(this.folder, taken)} exists already; --renew renews it`);
    }
    mkdirSync(this.folder, { recursive: true });
    const isNew = !filesOf("ca").some((file) => existsSync(join(this.folder, file)));
    if (isNew) this.#writeNew("ca", this.#newAuthority());
    const authority = this.#authority();
    const validity = this.#validity(days, authority.notAfter);
    for (const holder of holders) {
      this.#writeNew(holder.name, issue({ ...holder, ...validity }, authority));
    }
    const files = [...(isNew ? ["ca"] : []), ...names].flatMap(filesOf);
    return { ...validity, files: files.map((file) => join(this.folder, file)), skipped: [] };
  }

  /**
   * Renews the certificates that `add` issued with this folder's CA. Keys and other files stay.
   * **Errors**: `UsageError` where there is none, or no authority.
   */
  renew(days: number): Issued {
    const authority = this.#authority();
    const validity = this.#validity(days, authority.notAfter);
    const issuer = new X509Certificate(authority.certificate);
    const all = readdirSync(this.folder)
      .filter((file) => file.endsWith(".crt") && file !== "ca.crt")
      .map((file) => join(this.folder, file))
      .sort();
    const files = all.filter((path) => isRenewable(path, issuer));
    if (files.length === 0) {
      throw new UsageError(`${this.folder} has no certificate to renew that balsa certs made`);
    }
    const renewed = files.map((path) => {
      const { certificate: old, key } = readPair(path);
      const holder = holderIn(new X509Certificate(old));
      const { certificate } = issue({ ...holder, ...validity, key }, authority);
      // Keeps what was appended to the file, such as the CA's certificate.
      return { path, text: old.replace(FIRST_CERTIFICATE, certificate) };
    });
    for (const { path, text } of renewed) {
      // A node that reads it meanwhile finds the old one or the new one, whole.
      const temporary = `${path}.${crypto.randomUUID()}`;
      writeFileSync(temporary, text, { flag: "wx", mode: statSync(path).mode });
      renameSync(temporary, path);
    }
    return { ...validity, files, skipped: all.filter((path) => !files.includes(path)) };
  }

  #newAuthority(): KeyAndCertificate {
    // Two authorities that a file holds together must differ by name.
    const name = `Balsa CA ${crypto.randomUUID().slice(0, 8)}`;
    const notAfter = new Date(this.nowMs + AUTHORITY_DAYS * DAY_MS);
    return makeAuthority({ name, notBefore: new Date(this.nowMs - BACKDATED_MS), notAfter });
  }

  /** **Errors**: `UsageError` if certificates signed by this CA would not verify. */
  #authority(): KeyAndCertificate & { readonly notAfter: Date } {
    const path = join(this.folder, "ca.crt");
    const pair = readPair(path);
    const certificate = new X509Certificate(pair.certificate);
    const isEarly = Date.parse(certificate.validFrom) > this.nowMs;
    const reason = isEarly ? "it is not valid yet" : whyUnfitToIssue(certificate);
    if (reason !== null) {
      throw new UsageError(
        `cannot issue certificates with ${path}: ${reason}; use the tool that made it, or ` +
          "choose a new folder with --out",
      );
    }
    return { ...pair, notAfter: new Date(expiryMsOf(certificate)) };
  }

  /** No certificate is valid for longer than that of its authority. */
  #validity(days: number, authorityNotAfter: Date) {
    const endMs = Math.min(this.nowMs + days * DAY_MS, authorityNotAfter.getTime());
    if (endMs <= this.nowMs) {
      throw new UsageError(
        `${join(this.folder, "ca.crt")} has expired: begin a new folder with --out`,
      );
    }
    return { notBefore: new Date(this.nowMs - BACKDATED_MS), notAfter: new Date(endMs) };
  }

  #writeNew(name: string, { certificate, key }: KeyAndCertificate): void {
    const [certificateFile = "", keyFile = ""] = filesOf(name);
    writeFileSync(join(this.folder, keyFile), key, { flag: "wx", mode: 0o600 });
    writeFileSync(join(this.folder, certificateFile), certificate, { flag: "wx" });
  }
}

/** Reads `NAME.crt` and `NAME.key`. **Errors**: one is missing, or they do not belong together. */
function readPair(path: string): KeyAndCertificate {
  const keyPath = path.replace(/crt$/, "key");
  const missing = [path, keyPath].find((one) => !existsSync(one));
  if (missing !== undefined) throw new UsageError(`${missing} is missing, which this needs`);
  try {
    const key = readPem(keyPath);
    return { key, certificate: ownFirst(readPem(path), path, privateKeyIn(key, keyPath)) };
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`cannot use ${path} with ${keyPath}: ${reason}`, { cause: error });
  }
}

function isRenewable(path: string, issuer: X509Certificate): boolean {
  try {
    const certificate = certificateIn(readPem(path), path);
    return isMadeByBalsa(certificate) && isSignedBy(certificate, issuer);
  } catch {
    // Not a certificate in PEM, so not one of ours. It is reported as skipped.
    return false;
  }
}

const filesOf = (name: string): readonly string[] => [`${name}.crt`, `${name}.key`];

const commonNameOf = ({ subject }: X509Certificate): string =>
  /^CN=(.*)$/m.exec(subject)?.[1] ?? "";

/** Reads a certificate that `issue` has made. */
function holderIn(certificate: X509Certificate): Holder {
  const names = certificate.subjectAltName?.split(", ") ?? [];
  return {
    name: commonNameOf(certificate),
    hosts: names.map((name) => name.replace(/^(DNS|IP Address):/, "")),
    isServer: certificate.keyUsage?.includes(SERVER_AUTH) ?? false,
  };
}
