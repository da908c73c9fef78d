/** What the machines of a node do, and why it is as it is. */
import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import type { Shape } from "./checks";
import { type EventStream, type HearOptions, hearOn } from "./event-stream";
import { type Followed, type FollowOptions, follow } from "./follow";
import { leavable } from "./leavable";
import { type ApiRequest, ask } from "./requests";
import type {
  ChartAnswer,
  InspectAnswer,
  LiveAnswer,
  TransitionsAnswer,
  WhyAnswer,
} from "./responses";
import {
  isChartAnswer,
  isInspectAnswer,
  isLiveAnswer,
  isTransitionsAnswer,
  isWhyAnswer,
} from "./responses";

export interface TransitionsOptions extends CallOptions {
  /** `raft`, or `replicator/2`, or `replicator` for all of a kind; all machines where absent. */
  readonly machine?: string | undefined;
  /** The first number wanted; the oldest that is kept where absent. */
  readonly from?: number | undefined;
  /** Up to 1,000; 100 where absent. */
  readonly limit?: number | undefined;
}

/** Looks into the node that answers. Every call's **errors**: `ClientError`. */
export class Inspection {
  /** @internal */
  constructor(private readonly calls: Calls) {}

  /** Every machine, its state and a little of what it knows. */
  machines(options: CallOptions = {}): Promise<InspectAnswer> {
    return this.read("machines", isInspectAnswer, { path: "/v1/inspect" }, options);
  }

  /** A page of what the machines did, and why. */
  transitions(options: TransitionsOptions = {}): Promise<TransitionsAnswer> {
    const { from, limit, machine } = { ...options };
    const request = { path: "/v1/inspect/transitions", query: { from, limit, machine } };
    return this.read("transitions", isTransitionsAnswer, request, options);
  }

  /**
   * What the machines do from now on, and did before: until the signal is aborted, through every
   * break of the stream. Each node tells its own story; `timeoutMs` is how long one try to hear it
   * may take.
   */
  follow(options: FollowOptions = {}): AsyncGenerator<Followed, void, undefined> {
    return leavable(this.calls, "inspection.follow", options, follow);
  }

  /** The definition of a machine: `raft` where none is named. */
  chart(machine = "raft", options: CallOptions = {}): Promise<ChartAnswer> {
    return this.read(
      "chart",
      isChartAnswer,
      { path: "/v1/inspect/chart", query: { machine } },
      options,
    );
  }

  /** How fast the node goes, and where its peers stand. */
  live(options: CallOptions = {}): Promise<LiveAnswer> {
    return this.read("live", isLiveAnswer, { path: "/v1/inspect/live" }, options);
  }

  /**
   * Yields what `live` returns, twice a second, until the signal is aborted. If the connection is
   * lost it continues on the next endpoint, so check `node` in each sample.
   */
  followLive(options: HearOptions = {}): AsyncGenerator<LiveAnswer, void, undefined> {
    const requestOf = () => ({ path: "/v1/inspect/live" });
    return leavable(this.calls, "inspection.followLive", options, (calls, bounded) =>
      hearOn(calls, bounded, { hear: readSamples, requestOf }),
    );
  }

  /** Why there is no leader, why writes wait, what keeps a follower behind: in sentences. */
  why(options: CallOptions = {}): Promise<WhyAnswer> {
    return this.read("why", isWhyAnswer, { path: "/v1/why" }, options);
  }

  private async read<Data>(
    name: string,
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    this.calls.checkOptions(`inspection.${name}`, options);
    // These routes answer at once, and take no timeout.
    const send = ask({ ...request, isUntimed: true });
    return (await this.calls.run({ repetition: "read", shape, send }, options)).data;
  }
}

/** Yields the samples of a stream, and returns why it ended. */
async function* readSamples(stream: EventStream): AsyncGenerator<LiveAnswer, string, undefined> {
  for await (const { data, event } of stream.events()) {
    if (event === "end") return String(JSON.parse(data).says);
    if (event !== "live") continue;
    const sample: unknown = JSON.parse(data);
    if (!isLiveAnswer(sample)) return "the stream has an event of an unexpected shape";
    yield sample;
  }
  return stream.reason;
}
