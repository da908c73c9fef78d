/** Certificates of test authorities, made when they are asked for. */
import type { Credentials } from "../../src/base/certificates";
import { issue, makeAuthority } from "../../src/program/cli/certs/x509";

const DAY_MS = 24 * 3_600_000;
const nowMs = Date.now();
const validity = { notBefore: new Date(nowMs - DAY_MS), notAfter: new Date(nowMs + DAY_MS) };
const lasting = { ...validity, notAfter: new Date(nowMs + 365 * DAY_MS) };
const authorityOf = (name: string) => ({ name, ...makeAuthority({ name, ...lasting }) });

/** The authority that the nodes of a test trust, and one that they do not. */
export const ours = authorityOf("ours");
export const theirs = authorityOf("theirs");

/** The end of a certificate that has expired, and the beginning of one that is not valid yet. */
export const PAST = new Date(nowMs - 1_000);
export const TOMORROW = new Date(nowMs + DAY_MS / 2);

export interface Wanted {
  readonly name?: string;
  readonly hosts?: readonly string[];
  readonly authority?: typeof ours;
  readonly isServer?: boolean;
  readonly notBefore?: Date;
  readonly notAfter?: Date;
}

/** What a node or client with this certificate shows, and trusts. */
export function credentialsOf(wanted: Wanted = {}): Credentials & { readonly ca: string } {
  const { authority = ours, hosts = [], name = "", ...more } = wanted;
  const made = issue({ name, hosts, isServer: true, ...validity, ...more }, authority);
  return { cert: made.certificate, key: made.key, ca: ours.certificate };
}
