/** Reads the records of the node at one endpoint. No request needs a quorum. */
import {
  type CallOptions,
  type Client,
  type ClientError,
  type InspectAnswer,
  isClientError,
  type MembersAnswer,
  type Transition,
} from "../../../client/index";
import { TRANSITIONS_ITEMS_MAX } from "../../../model/limits";
import type { NodeRecords, Omission } from "../data";
import { type ClockSample, measureClock, type NodeClock } from "./clock";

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

type InspectSample = ClockSample & { readonly time: InspectAnswer };

/** What a node returned about itself and its cluster. */
export interface Contact extends Pick<NodeRecords, "id" | "status" | "settings" | "omissions"> {
  readonly endpoint: string;
  readonly client: Client;
  readonly clusterId: string | null;
  readonly members: MembersAnswer | null;
  readonly samples: readonly [InspectSample, ...InspectSample[]];
  /** Whether several nodes responded, as they do behind a load balancer. */
  readonly isMixed: boolean;
}

/** A contact with the node's records. Their times are still on its own clock. */
export interface NodeReading extends Contact, Responses, Pick<NodeRecords, "transitions"> {
  readonly clock: NodeClock;
  /** The errors of the requests for its records. */
  readonly errors: readonly ClientError[];
}

export interface FailedReading {
  readonly endpoint: string;
  readonly error: ClientError;
}

/** The first request includes the handshakes, so it measures the clock poorly. */
const CLOCK_SAMPLES = 3;
/** A node retains fewer transitions than this many pages hold. */
const PAGES_MAX = 16;

/** Sends requests to one node, and notes those that fail. */
class Requests {
  readonly omissions: Omission[] = [];
  readonly errors: ClientError[] = [];
  readonly options: CallOptions;

  constructor(
    private readonly client: Client,
    private readonly network: Network,
  ) {
    this.options = { signal: network.signal, timeoutMs: network.timeoutMs };
  }

  async sampleClock(): Promise<InspectSample | ClientError> {
    const sentMs = this.network.wallMs();
    const time = await this.attempt(this.client.inspection.machines(this.options));
    return isClientError(time) ? time : { time, sentMs, receivedMs: this.network.wallMs() };
  }

  async read<Result>(part: string, call: Promise<Result>): Promise<Result | null> {
    const result = await this.attempt(call);
    if (!isClientError(result)) return result;
    this.errors.push(result);
    this.omissions.push({ part, reason: describeRefusal(result) });
    return null;
  }

  private attempt<Result>(call: Promise<Result>): Promise<Result | ClientError> {
    return call.catch((error: unknown) => {
      if (!isClientError(error) || this.network.signal.aborted) throw error;
      return error;
    });
  }
}

const hasOtherNode = (id: number, responses: readonly ({ node: number } | null | undefined)[]) =>
  responses.some((response) => (response?.node ?? id) !== id);

/** Throws only if it is aborted, or if the client's settings are invalid. */
export async function contactNode(
  endpoint: string,
  network: Network,
): Promise<Contact | FailedReading> {
  const client = network.createClientFor(endpoint);
  const requests = new Requests(client, network);
  const { omissions, options } = requests;
  const first = await requests.sampleClock();
  if (isClientError(first)) return { endpoint, error: first };
  const samples: [InspectSample, ...InspectSample[]] = [first];
  while (samples.length < CLOCK_SAMPLES) {
    const sample = await requests.sampleClock();
    if (isClientError(sample)) break;
    samples.push(sample);
  }
  const [status, members, settings] = await Promise.all([
    requests.read("status", client.status(options)),
    requests.read("members", client.members.list(options)),
    requests.read("settings", client.inspection.settings(options)),
  ]);
  const id = first.time.node;
  return {
    id,
    endpoint,
    client,
    status,
    members,
    settings,
    samples,
    omissions,
    clusterId: status?.cluster_id ?? client.clusterId,
    isMixed: hasOtherNode(id, [...samples.map(({ time }) => time), settings]),
  };
}

/** Throws only if it is aborted. */
export async function readRecords(contact: Contact, network: Network): Promise<NodeReading> {
  const { client, id, samples } = contact;
  const requests = new Requests(client, network);
  const { options } = requests;
  const transitions: Transition[] = [];
  const [current, why, live, load] = await Promise.all([
    requests.read("machines", client.inspection.machines(options)),
    requests.read("why", client.inspection.why(options)),
    requests.read("live", client.inspection.live(options)),
    requests.read("load", client.inspection.load(options)),
    requests.read("transitions", readTransitions(client, options, transitions)),
  ]);
  // The node may have restarted since its clock was measured.
  const machines = current ?? samples[0].time;
  return {
    ...contact,
    machines,
    why,
    live,
    load,
    transitions,
    clock: { ...measureClock(...samples), anchor: machines },
    errors: requests.errors,
    omissions: [...contact.omissions, ...requests.omissions],
    isMixed: contact.isMixed || hasOtherNode(id, [machines, why, live, load, transitions.at(-1)]),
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
