/** Builds all answers, so that they carry the same headers. */

import { isProvisional } from "../../model/cluster-id";
import type { NodeVitals } from "../../model/cluster-status";
import type { RequestError } from "../../model/errors";
import type { Revision } from "../../model/types";
import { challengeFor } from "../../service/auth/challenge";
import type { NodeFacts } from "../../service/service";
import { problemOf } from "./problem";

export interface ReplyFacts {
  /** The revision that the answer was taken at; the node's own where absent. */
  readonly revision?: Revision;
  readonly headers?: Readonly<Record<string, string>>;
}

type Body = string | Uint8Array<ArrayBuffer> | Blob | ReadableStream<Uint8Array> | null;

export interface ReplyParts extends ReplyFacts {
  readonly type: string;
  readonly status?: number;
}

const JSON_PARTS: ReplyParts = { type: "application/json" };

/**
 * Answers of one node. JSON comes as text, because stored values are sent verbatim.
 */
export class Replies {
  /** Copied into every answer, because setting seven headers anew takes longer. */
  private readonly common = new Headers({
    // A cached answer would not be linearizable.
    "Cache-Control": "no-store",
  });
  /** The leadership that `common` names. */
  private shown: NodeVitals | null = null;

  constructor(private readonly node: NodeFacts) {}

  /** Adds a line break, for `curl` in a terminal. */
  json(text: string, facts: ReplyFacts = JSON_PARTS): Response {
    return this.write(`${text}\n`, JSON_PARTS, facts);
  }

  body(body: Body, parts: ReplyParts): Response {
    return this.write(body, parts, parts);
  }

  /** Without a line break, which would hide it from clients of version 0.1. */
  problem(error: RequestError, request: Request, facts?: ReplyFacts): Response {
    const challenge = challengeFor(request.headers);
    const { body, headers, status } = problemOf(error, request.method, challenge);
    const parts = { type: "application/problem+json", status };
    return this.write(body, parts, { ...facts, headers: { ...headers, ...facts?.headers } });
  }

  private write(
    body: Body,
    { type, status }: ReplyParts,
    { revision, headers }: ReplyFacts,
  ): Response {
    const vitals = this.node.status.vitals();
    const { shown } = this;
    const isSameLeader = vitals.term === shown?.term && vitals.leaderId === shown.leaderId;
    if (!isSameLeader || vitals.clusterId !== shown.clusterId) this.showLeadership(vitals);
    if (this.node.status.leaving) this.common.set("Connection", "close");
    this.common.set("Content-Type", type);
    this.common.set("X-Balsa-Revision", `${revision ?? vitals.revision}`);
    const response = new Response(body, { status: status ?? 200, headers: this.common });
    if (headers === undefined) return response;
    for (const name in headers) response.headers.set(name, headers[name] ?? "");
    return response;
  }

  private showLeadership(vitals: NodeVitals): void {
    const { clusterId, id, term, leaderId } = vitals;
    this.shown = vitals;
    // Clients remember the first id that they see, and a provisional one is about to change.
    if (!isProvisional(clusterId)) this.common.set("X-Balsa-Cluster", clusterId);
    this.common.set("X-Balsa-Node", `${id}`);
    this.common.delete("X-Balsa-Term");
    this.common.delete("X-Balsa-Leader");
    if (term > 0) this.common.set("X-Balsa-Term", `${term}`);
    if (leaderId !== null) this.common.set("X-Balsa-Leader", `${leaderId}`);
  }
}
