/** Parses the TLS flags. */
import type { CertificatePaths } from "../../base/certificates";
import { badFlag, type Flag, flag, readYes } from "./flags";

export interface TlsConfig {
  /** Null if the API does not use TLS. */
  readonly apiCertificate: CertificatePaths | null;
  /** Null if peer connections do not use TLS. */
  readonly peerCertificate: CertificatePaths | null;
  /** Whether both ports also accept plaintext connections, during a migration to TLS. */
  readonly acceptsPlain: boolean;
}

export const TLS_FLAGS: readonly Flag[] = [
  flag(
    "tls-cert",
    "none: no TLS",
    "PEM certificate of the API; reloaded when the file changes",
    "The file includes any intermediate certificates.",
  ),
  flag("tls-key", "none", "private key for --tls-cert"),
  flag("tls-client-ca", "none", "require client certificates signed by a CA in this file"),
  flag(
    "peer-tls-ca",
    "none: no TLS",
    "CA certificates of the nodes; enables TLS between them",
    "The nodes then use mutual TLS.",
  ),
  flag(
    "peer-tls-cert",
    "--tls-cert",
    "this node's peer certificate, named node-<id>",
    "A named node has node-<name>. It can instead name the host of the node's peer address.",
  ),
  flag("peer-tls-key", "--tls-key", "private key for --peer-tls-cert"),
  flag(
    "accept-plain",
    "no",
    "yes also accepts plaintext, during a migration to TLS",
    "It applies to the API and peer ports, which count as unprotected for `--insecure`.",
  ),
];

/** Parses the TLS flags. Throws `bad_flag`. */
export function readTls(given: ReadonlyMap<string, string>): TlsConfig {
  const peerCa = given.get("peer-tls-ca") ?? null;
  const apiCertificate = readPaths(
    given,
    "tls-cert",
    "tls-key",
    given.get("tls-client-ca") ?? null,
  );
  const hasOwn = given.has("peer-tls-cert") || given.has("peer-tls-key");
  const own = readPaths(given, "peer-tls-cert", "peer-tls-key", peerCa);
  const peerCertificate = own ?? (apiCertificate && { ...apiCertificate, ca: peerCa });
  if (apiCertificate === null && given.has("tls-client-ca")) {
    throw badFlag("--tls-client-ca needs --tls-cert and --tls-key");
  }
  if (peerCa === null && hasOwn) {
    throw badFlag("--peer-tls-ca is missing: it specifies the CA of the other nodes");
  }
  if (peerCa !== null && peerCertificate === null) {
    throw badFlag(
      "--peer-tls-ca needs this node's certificate: --peer-tls-cert and --peer-tls-key",
    );
  }
  const acceptsPlain = readYes(given, "accept-plain");
  if (acceptsPlain && apiCertificate === null && peerCa === null) {
    throw badFlag("--accept-plain requires certificates: --tls-cert, --peer-tls-ca");
  }
  return {
    apiCertificate,
    peerCertificate: peerCa === null ? null : peerCertificate,
    acceptsPlain,
  };
}

function readPaths(
  given: ReadonlyMap<string, string>,
  certName: string,
  keyName: string,
  ca: string | null,
): CertificatePaths | null {
  const [cert, key] = [given.get(certName), given.get(keyName)];
  if (cert !== undefined && key !== undefined) return { cert, key, ca };
  if (cert === undefined && key === undefined) return null;
  const missing = cert === undefined ? certName : keyName;
  throw badFlag(`--${missing} is missing: a certificate and its key must be set together`);
}
