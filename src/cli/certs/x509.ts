/**
 * Writes X.509 certificates (RFC 5280): Bun and Node read them, but make none. Keys are on the
 * curve P-256. An existing CA may also have an RSA or Ed25519 key, or one on another curve.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import { isIP, isIPv4 } from "node:net";
import { assert } from "../../base/assert";

/** A certificate and its private key, as PEM. */
export interface KeyAndCertificate {
  readonly certificate: string;
  readonly key: string;
}

export interface CertificateOptions {
  /** The subject's common name. */
  readonly name: string;
  /** Host names and IP addresses that it is valid for. */
  readonly hosts: readonly string[];
  /** Whether it may be shown by a server; a client's may not. */
  readonly isServer: boolean;
  readonly notBefore: Date;
  readonly notAfter: Date;
  /** PEM; a new key where absent. */
  readonly key?: string;
}

/** Makes a certificate that vouches for others, signed by itself. */
export function makeAuthority(
  options: Pick<CertificateOptions, "name" | "notBefore" | "notAfter">,
): KeyAndCertificate {
  const key = newKey();
  const extensions = [
    extension(OID.basicConstraints, sequence(boolean(true), integer(0)), "critical"),
    // keyCertSign and cRLSign.
    extension(OID.keyUsage, bits([0x06], 1), "critical"),
  ];
  const issuer = { name: nameOf(options.name), key, keyId: idOf(key) };
  return { certificate: certificateOf({ ...options, key }, issuer, extensions), key: pemOf(key) };
}

/** Makes a certificate for a node or a client, signed by `authority`. */
export function issue(
  options: CertificateOptions,
  authority: KeyAndCertificate,
): KeyAndCertificate {
  const { hosts, isServer } = options;
  const key = options.key === undefined ? newKey() : createPrivateKey(options.key);
  const uses = [...(isServer ? [OID.serverAuth] : []), OID.clientAuth];
  const extensions = [
    // digitalSignature.
    extension(OID.keyUsage, bits([0x80], 7), "critical"),
    extension(OID.extendedKeyUsage, sequence(...uses.map((use) => der(0x06, use)))),
    ...(hosts.length > 0
      ? [extension(OID.subjectAltName, sequence(...hosts.map(generalName)))]
      : []),
  ];
  const issuer = issuerOf(authority);
  return { certificate: certificateOf({ ...options, key }, issuer, extensions), key: pemOf(key) };
}

/** Whether `issue` wrote this certificate: no other tool derives the key identifier as it does. */
export function isMadeByBalsa(certificate: X509Certificate): boolean {
  const keyId = keyIdIn(certificate);
  return !certificate.ca && keyId?.equals(idOf(certificate.publicKey)) === true;
}

/** Why certificates that `issue` signs with this CA might not verify; null if they will. */
export function whyUnfitToIssue(authority: X509Certificate): string | null {
  if (!authority.ca) return "it is not a CA certificate";
  if (authority.subject !== authority.issuer) return "it is an intermediate CA";
  if (extensionIn(authority, OID.nameConstraints) !== undefined) return "it has name constraints";
  const usages = extensionIn(authority, OID.extendedKeyUsage);
  if (usages && !(usages.includes(OID.serverAuth) && usages.includes(OID.clientAuth))) {
    return "its extended key usage lacks serverAuth or clientAuth";
  }
  const type = authority.publicKey.asymmetricKeyType ?? "unknown";
  return type in SIGNATURES ? null : `its key type, ${type}, is not supported`;
}

interface Issuer {
  /** In DER, exactly as in the CA's certificate: some verifiers compare the bytes. */
  readonly name: Buffer;
  readonly key: KeyObject;
  readonly keyId: Buffer;
}

function issuerOf(authority: KeyAndCertificate): Issuer {
  const certificate = new X509Certificate(authority.certificate);
  const key = createPrivateKey(authority.key);
  const [_serial, _algorithm, _issuer, _validity, name] = fieldsOf(certificate);
  assert(name !== undefined, "a certificate has a subject field");
  return { name, key, keyId: keyIdIn(certificate) ?? idOf(key) };
}

function certificateOf(
  subject: Pick<CertificateOptions, "name" | "notBefore" | "notAfter"> & { key: KeyObject },
  issuer: Issuer,
  extensions: readonly Buffer[],
): string {
  const scheme = SIGNATURES[issuer.key.asymmetricKeyType ?? ""];
  assert(scheme !== undefined, "the CA has a supported key type");
  const algorithm = Buffer.from(scheme.algorithm, "hex");
  const signed = sequence(
    der(0xa0, integer(2)),
    // Positive, and as long as the standard permits without a sign byte.
    der(0x02, Buffer.concat([Buffer.from([0x01]), randomBytes(15)])),
    algorithm,
    issuer.name,
    sequence(time(subject.notBefore), time(subject.notAfter)),
    nameOf(subject.name),
    publicKeyOf(subject.key),
    der(
      0xa3,
      sequence(
        ...extensions,
        extension(OID.subjectKeyIdentifier, der(0x04, idOf(subject.key))),
        extension(OID.authorityKeyIdentifier, sequence(der(0x80, issuer.keyId))),
      ),
    ),
  );
  const signature = sign(scheme.hash, signed, issuer.key);
  const base64 = sequence(signed, algorithm, bits(signature, 0)).toString("base64");
  const lines = base64.match(/.{1,64}/g) ?? [];
  return ["-----BEGIN CERTIFICATE-----", ...lines, "-----END CERTIFICATE-----", ""].join("\n");
}

const newKey = (): KeyObject => generateKeyPairSync("ec", { namedCurve: "prime256v1" }).privateKey;

const pemOf = (key: KeyObject): string => key.export({ type: "pkcs8", format: "pem" }).toString();

const publicKeyOf = (key: KeyObject): Buffer =>
  (key.type === "public" ? key : createPublicKey(key)).export({ type: "spki", format: "der" });

/** Names a key within the certificates that have it or are signed with it. */
const idOf = (key: KeyObject): Buffer =>
  createHash("sha256").update(publicKeyOf(key)).digest().subarray(0, 20);

/** Object identifiers as DER encodes them. */
const OID = {
  commonName: Buffer.from("550403", "hex"),
  subjectKeyIdentifier: Buffer.from("551d0e", "hex"),
  keyUsage: Buffer.from("551d0f", "hex"),
  subjectAltName: Buffer.from("551d11", "hex"),
  basicConstraints: Buffer.from("551d13", "hex"),
  authorityKeyIdentifier: Buffer.from("551d23", "hex"),
  extendedKeyUsage: Buffer.from("551d25", "hex"),
  serverAuth: Buffer.from("2b06010505070301", "hex"),
  clientAuth: Buffer.from("2b06010505070302", "hex"),
  nameConstraints: Buffer.from("551d1e", "hex"),
} as const;

/** By key type: the AlgorithmIdentifier in DER, and the hash that is signed. */
const SIGNATURES: Readonly<Record<string, { algorithm: string; hash: string | null }>> = {
  ec: { algorithm: "300a06082a8648ce3d040302", hash: "sha256" },
  rsa: { algorithm: "300d06092a864886f70d01010b0500", hash: "sha256" },
  ed25519: { algorithm: "300506032b6570", hash: null },
};

/** The content of the DER element at the start of `bytes`, and the offset of its end. */
function readElement(bytes: Buffer): { readonly content: Buffer; readonly end: number } {
  const first = bytes.readUInt8(1);
  const lengthBytes = first < 0x80 ? 0 : first & 0x7f;
  const start = 2 + lengthBytes;
  const end = start + (lengthBytes === 0 ? first : bytes.readUIntBE(2, lengthBytes));
  return { content: bytes.subarray(start, end), end };
}

/** The elements inside a constructed DER element, each with its tag and length. */
function childrenOf(element: Buffer | undefined): Buffer[] {
  const children: Buffer[] = [];
  let rest = element === undefined ? Buffer.alloc(0) : readElement(element).content;
  while (rest.length > 0) {
    const { end } = readElement(rest);
    children.push(rest.subarray(0, end));
    rest = rest.subarray(end);
  }
  return children;
}

/** The signed fields of a certificate, without the optional version. */
const fieldsOf = ({ raw }: X509Certificate): Buffer[] =>
  childrenOf(childrenOf(raw)[0]).filter(([tag]) => tag !== 0xa0);

/** The value of an extension, in DER. */
function extensionIn(certificate: X509Certificate, id: Buffer): Buffer | undefined {
  const [list] = childrenOf(fieldsOf(certificate).find(([tag]) => tag === 0xa3));
  const extensions = childrenOf(list).map(childrenOf);
  const value = extensions.find(([oid]) => oid?.equals(der(0x06, id)))?.at(-1);
  return value && readElement(value).content;
}

function keyIdIn(certificate: X509Certificate): Buffer | undefined {
  const value = extensionIn(certificate, OID.subjectKeyIdentifier);
  return value && readElement(value).content;
}

/** A tag, the length of its content, and the content. */
function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  const head =
    length < 0x80
      ? [tag, length]
      : length < 0x100
        ? [tag, 0x81, length]
        : [tag, 0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from(head), content]);
}

const sequence = (...parts: readonly Uint8Array[]): Buffer => der(0x30, ...parts);
const boolean = (value: boolean): Buffer => der(0x01, Buffer.from([value ? 0xff : 0x00]));
/** From 0 to 127. */
const integer = (value: number): Buffer => der(0x02, Buffer.from([value]));
const bits = (bytes: Uint8Array | readonly number[], unused: number): Buffer =>
  der(0x03, Buffer.from([unused]), Buffer.from(bytes));

const nameOf = (name: string): Buffer =>
  sequence(der(0x31, sequence(der(0x06, OID.commonName), der(0x0c, Buffer.from(name)))));

/** Two digits of the year until 2049, four from then on: the standard demands both. */
function time(date: Date): Buffer {
  const digits = `${date.toISOString().slice(0, 19).replaceAll(/[-T:]/g, "")}Z`;
  const isShort = date.getUTCFullYear() < 2050;
  return der(isShort ? 0x17 : 0x18, Buffer.from(isShort ? digits.slice(2) : digits));
}

const extension = (id: Buffer, value: Buffer, critical?: "critical"): Buffer =>
  sequence(der(0x06, id), ...(critical ? [boolean(true)] : []), der(0x04, value));

const generalName = (host: string): Buffer =>
  isIP(host) ? der(0x87, addressBytes(host)) : der(0x82, Buffer.from(host));

function addressBytes(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split(".").map(Number));
  // The URL's spelling has hexadecimal groups alone.
  const [before = "", after = ""] = new URL(`http://[${address}]`).hostname
    .slice(1, -1)
    .split("::");
  const [left, right] = [before, after].map((text) => text.split(":").filter(Boolean));
  const zeros = Array.from({ length: 8 - (left?.length ?? 0) - (right?.length ?? 0) }, () => "0");
  const groups = [...(left ?? []), ...zeros, ...(right ?? [])];
  return Buffer.from(groups.map((group) => group.padStart(4, "0")).join(""), "hex");
}
