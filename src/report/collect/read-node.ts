/** Reads the records of the node at one endpoint. No request needs a quorum. */
import {
  type CallOptions,
  type Client,
  type ClientError,
  isClientError,
  type MembersAnswer,
  type Transition,
} from "../../client/index";
import { TRANSITIONS_ITEMS_MAX } from "../../model/limits";
import type { NodeRecords, Omission } from "../data";
import { measureClock, type NodeClock } from "./clock";

export interface Network {
  readonly createClientFor: (endpoint: string) => Client;
  /** The timeout of each request. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly wallMs: () => number;
}

export type Responses = Pick<
  NodeRecords,
  "status" | "why" | "live" | "machines" | "load" | "settings"
>;

/** What a node returned. Its times are still on its own clock. */
export interface NodeReading extends Responses, Pick<NodeRecords, "id" | "transitions"> {
  readonly endpoint: string;
  readonly clusterId: string | null;
  readonly clock: NodeClock;
  readonly members: MembersAnswer | null;
  readonly omissions: readonly Omission[];
  /** Whether several nodes responded, as they do behind a load balancer. */
  readonly isMixed: boolean;
}

export interface FailedReading {
  readonly endpoint: string;
  readonly error: ClientError;
}

/** The first request includes the handshakes, so it measures the clock poorly. */
const CLOCK_SAMPLES = 4;
/** A node retains fewer transitions than this many pages hold. */
const PAGES_MAX = 16;

/** Throws only if it is aborted, or if the client's settings are invalid. */
export async function readNode(
  endpoint: string,
  { createClientFor, signal, timeoutMs, wallMs }: Network,
): Promise<NodeReading | FailedReading> {
  const client = createClientFor(endpoint);
  const { inspection } = client;
  const options = { signal, timeoutMs };
  const attempt = <Result>(call: Promise<Result>): Promise<Result | ClientError> =>
    call.catch((error: unknown) => {
      if (!isClientError(error) || signal.aborted) throw error;
      return error;
    });
  const sampleClock = async () => {
    const sentMs = wallMs();
    return { time: await inspection.machines(options), sentMs, receivedMs: wallMs() };
  };
  const first = await attempt(sampleClock());
  if (isClientError(first)) return { endpoint, error: first };
  const samples: (typeof first)[] = [];
  while (samples.length < CLOCK_SAMPLES - 1) {
    const sample = await attempt(sampleClock());
    if (isClientError(sample)) break;
    samples.push(sample);
  }
  const omissions: Omission[] = [];
  const read = async <Result>(part: string, call: Promise<Result>): Promise<Result | null> => {
    const result = await attempt(call);
    if (!isClientError(result)) return result;
    omissions.push({ part, reason: describeRefusal(result) });
    return null;
  };
  const transitions: Transition[] = [];
  const [status, members, why, live, load, settings] = await Promise.all([
    read("status", client.status(options)),
    read("members", client.members.list(options)),
    read("why", inspection.why(options)),
    read("live", inspection.live(options)),
    read("load", inspection.load(options)),
    read("settings", inspection.settings(options)),
    read("transitions", readTransitions(client, options, transitions)),
  ]);
  const id = first.time.node;
  const responses = [
    ...samples.map(({ time }) => time),
    why,
    live,
    load,
    settings,
    transitions.at(-1),
  ];
  return {
    ...{ id, endpoint, status, members, why, live, load, settings, transitions, omissions },
    clusterId: status?.cluster_id ?? client.clusterId,
    clock: measureClock(first, ...samples),
    machines: first.time,
    isMixed: responses.some((response) => (response?.node ?? id) !== id),
  };
}

/** Appends to `transitions`, so that the pages before a failure are kept. */
async function readTransitions(
  { inspection }: Client,
  options: CallOptions,
  transitions: Transition[],
): Promise<void> {
  let from: number | undefined;
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const page = await inspection.transitions({ ...options, from, limit: TRANSITIONS_ITEMS_MAX });
    transitions.push(...page.items);
    if (page.next_from > page.last_seq) return;
    from = page.next_from;
  }
}

const describeRefusal = (error: ClientError): string =>
  error.facts.status === 404 ? "the node's version does not record this" : error.message;
