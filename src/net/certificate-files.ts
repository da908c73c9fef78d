/** The certificate that a node shows, from files that are read again when they change. */
import { createSecureContext } from "node:tls";
import type { Logger } from "../actors/logger";
import {
  type CertificatePaths,
  type CertificateTerm,
  type CertificateUse,
  type Credentials,
  describeTerm,
  isExpiring,
  portOf,
  trusting,
} from "../base/certificates";
import {
  authoritiesInUse,
  certificateIn,
  certificatesOf,
  expiryMsOf,
  isIssuedBy,
  ownFirst,
  privateKeyIn,
  readPem,
} from "../base/pem";
import { StartupError } from "../model/errors";
import type { NodeId } from "../model/types";
import { withOwnFiles } from "../platform/open-files";
import { nodesNamedIn } from "./tls";

export interface CertificateFilesOptions {
  readonly paths: CertificatePaths;
  /** What the certificate is for, in the log. */
  readonly use: CertificateUse;
  readonly logger: Logger;
  /** Ms since the epoch. */
  readonly wallMs: () => number;
  /** The node that others must find in the certificate; absent where any name will do. */
  readonly node?: NodeId;
  /** The peer port's files, if it shares the certificate: its checks apply here, too. */
  readonly twin?: CertificateFiles;
}

/** The certificates of a node, as its flags name them. */
export interface NodeCertificates {
  readonly api: CertificateFiles | null;
  readonly peer: CertificateFiles | null;
}

/** Opens them, and compares their files from now on. **Errors**: `StartupError` `bad_flag`. */
export function openCertificates(
  {
    apiCertificate,
    nodeId,
    peerCertificate,
  }: {
    readonly apiCertificate: CertificatePaths | null;
    readonly nodeId: NodeId;
    readonly peerCertificate: CertificatePaths | null;
  },
  common: Pick<CertificateFilesOptions, "logger" | "wallMs">,
): NodeCertificates {
  const peer =
    peerCertificate &&
    new CertificateFiles({ ...common, use: "peer", paths: peerCertificate, node: nodeId });
  const shared = peer !== null && apiCertificate?.cert === peerCertificate?.cert && { twin: peer };
  const api =
    apiCertificate &&
    new CertificateFiles({ ...common, ...shared, use: "api", paths: apiCertificate });
  api?.watch();
  peer?.watch();
  return { api, peer };
}

/** How often the files are compared. **Units**: ms. */
export const COMPARE_MS = 3_000;
const WARN_AGAIN_MS = 24 * 3_600_000;
/** Certificate and key are written one after the other: only what stays wrong is told. */
const FLAW_TIMES_MIN = 2;

/** Extended key usages. Source: RFC 5280, section 4.2.1.12. */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

const EXPIRED = "it has expired";

/** The certificate in use that expires first, and the file that holds it. */
interface Expiry extends Pick<CertificateTerm, "authority" | "expiryMs"> {
  readonly file: string;
}

export class CertificateFiles implements CertificateTerm {
  readonly use: CertificateUse;
  #credentials: Credentials;
  #expiry: Expiry;
  /** Why the files could not be used at the last comparisons, and at how many of them. */
  #flaw: { readonly reason: string; readonly times: number } | null = null;
  #warnedMs = Number.NEGATIVE_INFINITY;
  readonly #listeners: (() => void)[] = [];

  /** **Errors**: `StartupError` `bad_flag` where the files hold no certificate with its key. */
  constructor(private readonly options: CertificateFilesOptions) {
    this.use = options.use;
    try {
      this.#credentials = this.#read();
      this.#expiry = expiryOf(this.#credentials, options.paths, options.wallMs());
    } catch (error) {
      throw new StartupError(
        "bad_flag",
        `the certificate for the ${this.#port}: ${wordsOf(error)}`,
      );
    }
  }

  get credentials(): Credentials {
    return this.#credentials;
  }

  /** Calls `listener` with each new certificate in use; if that throws, the old one stays. */
  onRenewed(listener: () => void): void {
    this.#listeners.push(listener);
  }

  get expiryMs(): number {
    return this.#expiry.expiryMs;
  }

  get authority(): string | undefined {
    return this.#expiry.authority;
  }

  get flaw(): string | null {
    return this.#flaw !== null && this.#flaw.times >= FLAW_TIMES_MIN ? this.#flaw.reason : null;
  }

  /** Compares the files from now on. */
  watch(): void {
    const { logger, paths, wallMs } = this.options;
    const flaw = this.#flawOf(this.#credentials, wallMs());
    // `compare` tells of one that has expired, day after day.
    if (flaw !== null && flaw !== EXPIRED) {
      const what = `others will not accept the certificate for the ${this.#port}`;
      logger("warn", what, { because: flaw, file: paths.cert });
    }
    this.compare();
    setInterval(() => this.compare(), COMPARE_MS).unref();
  }

  /** Takes what the files hold if it is new and whole; else the certificate in use stays. */
  compare(): void {
    const { logger, wallMs } = this.options;
    const nowMs = wallMs();
    this.#note(this.#renew(nowMs));
    if (!isExpiring(this, nowMs) || nowMs - this.#warnedMs < WARN_AGAIN_MS) return;
    this.#warnedMs = nowMs;
    logger("warn", `${describeTerm(this, nowMs)}: replace its file`, { file: this.#expiry.file });
  }

  /** Returns why the files cannot be used; null where they can, or hold nothing new. */
  #renew(nowMs: number): string | null {
    const old = this.#credentials;
    try {
      const found = this.#read();
      if (isSame(found, old)) return null;
      const expiry = expiryOf(found, this.options.paths, nowMs);
      const flaw = this.#flawOf(found, nowMs);
      if (flaw !== null && this.#flawOf(old, nowMs) === null) return flaw;
      this.#credentials = found;
      for (const listener of this.#listeners) listener();
      this.#expiry = expiry;
    } catch (error) {
      this.#credentials = old;
      return wordsOf(error);
    }
    this.#warnedMs = Number.NEGATIVE_INFINITY;
    const until = new Date(this.expiryMs).toISOString();
    this.options.logger("info", `uses a new certificate for the ${this.#port}`, { until });
    return null;
  }

  /** Why others would not accept a certificate that is whole; null where they may. */
  #flawOf({ ca = "", cert }: Credentials, nowMs: number): string | null {
    const { node, paths, twin } = this.options;
    const certificate = certificateIn(cert, paths.cert);
    if (expiryMsOf(certificate) <= nowMs) return EXPIRED;
    if (Date.parse(certificate.validFrom) > nowMs) return "it is not valid yet: compare the clocks";
    // A certificate that names no usages has them all.
    const isFor = (usage: string) => certificate.keyUsage?.includes(usage) ?? true;
    if (!isFor(SERVER_AUTH)) return "it is for another use: it needs serverAuth";
    if (twin !== undefined) return twin.#flawOf({ ...twin.credentials, cert }, nowMs);
    if (node === undefined) return null;
    if (!isFor(CLIENT_AUTH)) return "it is for another use: a node's needs clientAuth, too";
    if (!isIssuedBy({ ca, chain: cert }, nowMs)) {
      return `it is of an authority that has expired, or that ${paths.ca} does not have`;
    }
    const nodes = nodesNamedIn(certificate);
    const isForeign = nodes.length > 0 && !nodes.includes(`node-${node}`);
    return isForeign ? `it is that of ${nodes[0]}` : null;
  }

  /** Tells of what stays wrong, once. */
  #note(reason: string | null): void {
    const times = reason !== null && reason === this.#flaw?.reason ? this.#flaw.times + 1 : 1;
    this.#flaw = reason === null ? null : { reason, times };
    if (reason === null || times !== FLAW_TIMES_MIN) return;
    const what = `keeps the old certificate for the ${this.#port}: the new files are unusable`;
    this.options.logger("warn", what, { because: reason });
  }

  /** **Errors**: any, in words for people, where certificate and key do not fit together. */
  #read(): Credentials {
    const { ca, cert, key } = this.options.paths;
    const text = (path: string) => withOwnFiles(() => readPem(path));
    const own = { cert: text(cert), key: text(key) };
    const shown = ownFirst(own.cert, cert, privateKeyIn(own.key, key));
    return { cert: shown, key: own.key, ...(ca !== null && trusting(text(ca))) };
  }

  get #port(): string {
    return portOf(this.use);
  }
}

/** Finds the earliest expiry. **Errors**: any, in words for people, for what cannot be used. */
function expiryOf({ ca, cert, key }: Credentials, paths: CertificatePaths, nowMs: number): Expiry {
  const certificate = certificateIn(cert, paths.cert);
  // Without any authority, those that everybody trusts would do.
  if (ca !== undefined) certificateIn(ca, paths.ca ?? "");
  // Also reads certificates behind the first.
  createSecureContext({ cert, key, ...(ca !== undefined && { ca }) });
  const presented = certificatesOf(cert);
  let first: Expiry = { expiryMs: expiryMsOf(certificate), file: paths.cert };
  for (const one of authoritiesInUse({ ca: ca ?? "", chain: cert }, nowMs)) {
    if (expiryMsOf(one) >= first.expiryMs) continue;
    const isPresented = presented.some(({ raw }) => raw.equals(one.raw));
    first = {
      authority: (one.subject ?? "").replaceAll("\n", ", "),
      expiryMs: expiryMsOf(one),
      file: isPresented ? paths.cert : (paths.ca ?? ""),
    };
  }
  return first;
}

const isSame = (a: Credentials, b: Credentials): boolean =>
  a.cert === b.cert && a.key === b.key && a.ca === b.ca;

const wordsOf = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);
