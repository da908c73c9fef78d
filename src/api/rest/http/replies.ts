/** Builds all responses, so that they carry the same headers. */

import type { Clock } from "../../../actors/runtime/clock";
import { chunkStream } from "../../../base/streams";
import { formatAnnouncement } from "../../../model/announcement";
import { isProvisional } from "../../../model/cluster-id";
import type { NodeSummary } from "../../../model/cluster-status";
import type { RequestError } from "../../../model/errors";
import type { Consistency, ReadContext } from "../../../model/request";
import type { RequestLimits } from "../../../model/request-limits";
import type { Revision } from "../../../model/types";
import { challengeFor } from "../../service/auth/challenge";
import type { PublicNodeState } from "../../service/service";
import { toProblem } from "./problem";
import { encodeChunks } from "./streams";

export interface ReplyMetadata {
  /** The revision of the response. The default is the node's current revision. */
  readonly revision?: Revision;
  readonly headers?: Readonly<Record<string, string>>;
}

type Body = string | Uint8Array<ArrayBuffer> | Blob | ReadableStream<Uint8Array> | null;

export interface ReplyInit extends ReplyMetadata {
  readonly type: string;
  readonly status?: number;
}

const JSON_PARTS: ReplyInit = { type: "application/json" };

/**
 * Builds a node's responses. Callers pass serialized JSON, because stored values are sent verbatim.
 */
export class Replies {
  /** Headers shared by all responses. Copying them is faster than setting them each time. */
  private readonly common = new Headers({
    // A cached response would not be linearizable.
    "Cache-Control": "no-store",
  });
  /** The cluster ID, term and leader that `common` currently contains. */
  private inHeaders: NodeSummary | null = null;
  private isClusterFinal = false;
  private announcedLevel: number | null = null;
  /** The result of `nodeHeadersJson`, until one of these headers changes. */
  private nodeHeaders: string | null = null;

  constructor(
    private readonly node: PublicNodeState,
    private readonly limits: RequestLimits,
  ) {}

  /** Appends a newline, so that the output of `curl` is readable in a terminal. */
  json(text: string, facts: ReplyMetadata = JSON_PARTS): Response {
    return this.write(`${text}\n`, JSON_PARTS, facts);
  }

  /** Streams a large response. The socket's buffer takes any other whole. */
  jsonPieces(
    texts: Iterable<string>,
    facts: ReplyMetadata & Pick<ReadContext, "release">,
    clock: Clock,
  ): Response {
    const { release } = facts;
    if (release !== undefined && !release.isMedium) {
      return this.write(
        chunkStream({ chunks: encodeChunks(texts), release }, clock),
        JSON_PARTS,
        facts,
      );
    }
    release?.();
    return this.json([...texts].join(""), facts);
  }

  body(body: Body, parts: ReplyInit): Response {
    return this.write(body, parts, parts);
  }

  /** Appends no newline, because clients of version 0.1 would not recognize the error. */
  problem(error: RequestError, request: Request, facts?: ReplyMetadata): Response {
    const challenge = challengeFor(request.headers);
    const { body, headers, status } = toProblem(error, request.method, challenge);
    const parts = { type: "application/problem+json", status };
    return this.write(body, parts, { ...facts, headers: { ...headers, ...facts?.headers } });
  }

  /** Returns the headers that describe the node and its cluster, as a JSON object. */
  nodeHeadersJson(): string {
    this.updateNodeHeaders();
    const describesNode = ([name]: [string, string]) =>
      name.startsWith("x-balsa-") && name !== "x-balsa-revision";
    this.nodeHeaders ??= JSON.stringify(Object.fromEntries([...this.common].filter(describesNode)));
    return this.nodeHeaders;
  }

  private write(
    body: Body,
    { type, status }: ReplyInit,
    { revision, headers }: ReplyMetadata,
  ): Response {
    const vitals = this.updateNodeHeaders();
    if (this.node.status.leaving) this.common.set("Connection", "close");
    this.common.set("Content-Type", type);
    this.common.set("X-Balsa-Revision", `${revision ?? vitals.revision}`);
    const response = new Response(body, { status: status ?? 200, headers: this.common });
    if (headers === undefined) return response;
    for (const name in headers) response.headers.set(name, headers[name] ?? "");
    return response;
  }

  private updateNodeHeaders(): NodeSummary {
    const vitals = this.node.status.vitals();
    const { inHeaders } = this;
    const isSameLeader = vitals.term === inHeaders?.term && vitals.leaderId === inHeaders.leaderId;
    if (!isSameLeader || vitals.clusterId !== inHeaders.clusterId || !this.isClusterFinal)
      this.updateLeadershipHeaders(vitals);
    const { level } = this.node.status;
    if (level !== this.announcedLevel) {
      this.announcedLevel = level;
      this.nodeHeaders = null;
      this.common.set("X-Balsa-Supports", formatAnnouncement(level, this.limits));
    }
    return vitals;
  }

  private updateLeadershipHeaders(vitals: NodeSummary): void {
    const { clusterId, id, term, leaderId } = vitals;
    this.inHeaders = vitals;
    this.nodeHeaders = null;
    // Clients pin the first cluster ID that they see, so one that may change must not be sent.
    this.isClusterFinal = !isProvisional(clusterId) && !this.node.status.isForming;
    if (this.isClusterFinal) this.common.set("X-Balsa-Cluster", clusterId);
    this.common.set("X-Balsa-Node", `${id}`);
    this.common.delete("X-Balsa-Term");
    this.common.delete("X-Balsa-Leader");
    if (term > 0) this.common.set("X-Balsa-Term", `${term}`);
    if (leaderId !== null) this.common.set("X-Balsa-Leader", `${leaderId}`);
  }
}

/** Returns the response metadata. A stale read also reports its maximum age. */
export function readMetadata(
  { revision, stalenessMs }: Pick<ReadContext, "revision" | "stalenessMs">,
  consistency: Consistency,
): ReplyMetadata {
  if (consistency === "linearizable") return { revision };
  return { revision, headers: { "X-Balsa-Staleness-Ms": `${stalenessMs ?? "unknown"}` } };
}
