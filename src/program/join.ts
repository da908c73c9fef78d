/** How a node that is being added learns of its cluster: from the API of any member. */
import { rootCertificates } from "node:tls";
import { Value } from "@sinclair/typebox/value";
import type { Logger } from "../actors/logger";
import { MembersAnswer, type Problem } from "../api/schemas";
import type { Credentials } from "../base/certificates";
import { authorizationOf } from "../client/authorization";
import { StartupError } from "../model/errors";
import {
  type Address,
  type ClusterId,
  type Configuration,
  clusterId,
  foundedBy,
  type NodeId,
  nodeId,
} from "../model/types";

/** Between two rounds of asking. Units: ms. */
const ASK_AGAIN_MS = 1000;
/** A member that has not answered by then does not answer. Units: ms. */
const ANSWER_MS = 3000;

/** What a blank node must know to take part. */
export interface JoinInfo {
  readonly clusterId: ClusterId;
  /** The configuration that the log begins with; this node is not among them. */
  readonly founders: Configuration;
  /** Where the others will look for it. */
  readonly peerAddress: Address;
}

type MembersView = typeof MembersAnswer.static;

export interface JoinOptions {
  readonly nodeId: NodeId;
  /** API addresses of members, asked in this order. */
  readonly addresses: readonly Address[];
  readonly logger: Logger;
  /** Asks a member who takes part. Errors: any, in words for people. */
  ask(address: Address): Promise<MembersView>;
  pause(delayMs: number): Promise<void>;
}

/**
 * Asks until this node is a member. Errors: `StartupError` `bad_flag` for an id that was removed,
 * `wiped` for one that has taken part already: this node is blank.
 */
export async function awaitMembership(options: JoinOptions): Promise<JoinInfo> {
  let told = "";
  for (;;) {
    const reasons: string[] = [];
    for (const address of options.addresses) {
      const answer = await joinThrough(address, options);
      if (typeof answer !== "string") return answer;
      reasons.push(answer);
    }
    const reason = reasons.join("; ");
    if (reason !== told) options.logger("warn", `waiting to join: ${reason}`);
    told = reason;
    await options.pause(ASK_AGAIN_MS);
  }
}

/** What the member at `address` says, or why this node cannot join yet. */
async function joinThrough(address: Address, options: JoinOptions): Promise<JoinInfo | string> {
  let view: MembersView;
  try {
    view = await options.ask(address);
  } catch (error) {
    return `${address} does not answer (${reasonOf(error)})`;
  }
  return joinInfoIn(view, options.nodeId) ?? addIt(address, options.nodeId);
}

/** The code of a failed connection says it best; all else has a message. */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const code = "code" in error && typeof error.code === "string" ? error.code : error.message;
  return code === "ECONNRESET" ? `${code}; if it speaks TLS, this node needs certificates` : code;
}

const addIt = (address: Address, id: NodeId): string =>
  `node ${id} is not a member yet, add it: POST /v1/cluster/members ` +
  `{"id":${id},"peer_address":"host:port of its peer port"} at ${address}`;

function joinInfoIn(view: MembersView, id: NodeId): JoinInfo | null {
  if (view.committed && view.removed.includes(id)) {
    throw new StartupError(
      "bad_flag",
      `--id ${id} was removed from the cluster, and an id is never used again: add this node ` +
        "under a new one",
    );
  }
  const member = view.members.find((other) => other.id === id);
  if (member === undefined) return null;
  if (member.state !== "joining") {
    throw new StartupError(
      "wiped",
      `node ${id} has taken part already, and this data directory is blank: start it with its ` +
        "own (a founder that never ran: with --cluster), or remove it and add a new node under " +
        "a new id",
    );
  }
  const founders = view.founders.map((founder) => ({
    id: nodeId(founder.id),
    peerAddress: founder.peer_address,
    diskId: null,
  }));
  return {
    clusterId: clusterId(view.cluster_id),
    founders: foundedBy(founders),
    peerAddress: member.peer_address,
  };
}

/** How a member is asked. */
export interface Asking {
  readonly token?: string | undefined;
  /** This node's certificate and whom it trusts; null for one without TLS. */
  readonly credentials?: Credentials | null;
  /** Whether a member may be asked without TLS, too. */
  readonly acceptsPlain?: boolean;
  /** The upper bound for a round trip. */
  readonly electionTimeoutMs?: number;
}

/** Asks a member over HTTP. Errors: what went wrong, in one line. */
export async function askMembers(
  address: Address,
  { acceptsPlain = false, credentials = null, electionTimeoutMs = 0, token }: Asking = {},
): Promise<MembersView> {
  // One round trip each for TCP, TLS, the request, and the reports that the member gathers.
  const timeoutMs = Math.max(ANSWER_MS, 4 * electionTimeoutMs);
  const ask = (scheme: string, tls = {}) =>
    fetch(`${scheme}://${address}/v1/cluster/members`, {
      ...(token && { headers: { authorization: authorizationOf(token) } }),
      signal: AbortSignal.timeout(timeoutMs),
      // The nodes reach each other without one, whatever `http_proxy` says.
      proxy: false,
      ...tls,
    });
  const askSecurely = ({ ca, ...own }: Credentials) =>
    // The API may have the certificate of a public authority.
    ask("https", {
      tls: { ...own, ca: [...rootCertificates, ...(ca ? [ca] : [])], rejectUnauthorized: true },
    });
  const response =
    credentials === null
      ? await ask("http")
      : await askSecurely(credentials).catch((error) => {
          if (acceptsPlain) return ask("http");
          throw error;
        });
  const body: unknown = await response.json().catch(() => null);
  // A later version may tell more.
  const known: unknown = Value.Clean(MembersAnswer, structuredClone(body));
  if (response.ok && Value.Check(MembersAnswer, known)) return known;
  throw new Error(`it answers ${response.status}${detailOf(body)}`);
}

/** What a problem says; nothing of what is none. */
function detailOf(body: unknown): string {
  const { detail }: Partial<typeof Problem.static> = typeof body === "object" && body ? body : {};
  return typeof detail === "string" ? `: ${detail}` : ", which is not a list of members";
}
