/** Diagnostics and state machine inspection. */

import type { CallName } from "../arguments/option-checks";
import type { Calls } from "../calls/calls";
import { traceCalls } from "../calls/tracing";
import type { CallOptions } from "../http/call";
import { type ApiRequest, jsonRequest } from "../http/requests";
import type { Shape } from "../model/checks";
import type {
  BudgetsAnswer,
  ChartAnswer,
  InspectAnswer,
  LiveAnswer,
  LoadAnswer,
  SettingsAnswer,
  TransitionsAnswer,
  UsageAnswer,
  WhyAnswer,
} from "../model/responses";
import {
  isBudgetsAnswer,
  isChartAnswer,
  isInspectAnswer,
  isLiveAnswer,
  isLoadAnswer,
  isSettingsAnswer,
  isTransitionsAnswer,
  isUsageAnswer,
  isWhyAnswer,
} from "../model/responses";
import { cancellable } from "../streams/cancellable";
import {
  type EventStream,
  type ReconnectOptions,
  readWithReconnect,
} from "../streams/event-stream";
import { type Followed, type FollowOptions, follow } from "./follow";

export interface TransitionsOptions extends CallOptions {
  /**
   * Filters by machine (`raft`, `replicator/2`) or by kind (`replicator`). Default: all machines.
   */
  readonly machine?: string | undefined;
  /** The first sequence number to return. Default: the oldest retained. */
  readonly from?: number | undefined;
  /** The page size, up to 1,000. Default: 100. */
  readonly limit?: number | undefined;
}

export interface BudgetsOptions extends CallOptions {
  /** How many prefixes and holders to return, up to 100. Default: 20. */
  readonly limit?: number | undefined;
}

export interface UsageOptions extends BudgetsOptions {
  /** Measures only the keys with this prefix. Default: all keys that the account may read. */
  readonly prefix?: string | undefined;
}

/** Inspects the node that responds. Every method can throw a `ClientError`. */
export class Inspection {
  static {
    const names = [
      "machines",
      "transitions",
      "chart",
      "live",
      "load",
      "settings",
      "why",
      "usage",
      "budgets",
    ] as const;
    traceCalls(Inspection.prototype, names, ({ calls }) => [calls], "inspection.");
  }

  /** @internal */
  constructor(private readonly calls: Calls) {}

  /**
   * Returns the state and a summary of the context of every state machine.
   *
   * @example
   * console.log(await client.inspection.machines());
   */
  machines(options: CallOptions = {}): Promise<InspectAnswer> {
    return this.read("inspection.machines", isInspectAnswer, { path: "/v1/inspect" }, options);
  }

  /**
   * Returns a page of state transitions with their causes.
   *
   * @example
   * const { items } = await client.inspection.transitions({ machine: "raft", limit: 20 });
   */
  async transitions(options: TransitionsOptions = {}): Promise<TransitionsAnswer> {
    const checked = this.calls.checkedOptions("inspection.transitions", options);
    const { from, limit, machine } = checked;
    const request = { path: "/v1/inspect/transitions", query: { from, limit, machine } };
    return this.send(isTransitionsAnswer, request, checked);
  }

  /**
   * Yields past and future transitions until the signal is aborted, and reconnects when the stream
   * breaks. Each node reports only its own transitions. `timeoutMs` limits each connection attempt.
   *
   * @example
   * for await (const event of client.inspection.follow({ machine: "raft" })) console.log(event);
   */
  follow(options: FollowOptions = {}): AsyncGenerator<Followed, void, undefined> {
    return cancellable(this.calls, "inspection.follow", options, follow);
  }

  /**
   * Returns the statechart definition of a machine.
   *
   * @example
   * console.log(await client.inspection.chart("raft"));
   */
  chart(machine = "raft", options: CallOptions = {}): Promise<ChartAnswer> {
    return this.read(
      "inspection.chart",
      isChartAnswer,
      { path: "/v1/inspect/chart", query: { machine } },
      options,
    );
  }

  /**
   * Returns the node's current throughput and the replication progress of its peers.
   *
   * @example
   * console.log(await client.inspection.live());
   */
  live(options: CallOptions = {}): Promise<LiveAnswer> {
    return this.read("inspection.live", isLiveAnswer, { path: "/v1/inspect/live" }, options);
  }

  /**
   * Yields what `live` returns, twice a second, until the signal is aborted. If the connection is
   * lost it continues on the next endpoint, so check `node` in each sample.
   *
   * @example
   * for await (const sample of client.inspection.followLive()) console.log(sample.node, sample);
   */
  followLive(options: ReconnectOptions = {}): AsyncGenerator<LiveAnswer, void, undefined> {
    const buildRequest = () => ({ path: "/v1/inspect/live" });
    return cancellable(this.calls, "inspection.followLive", options, (calls, bounded) =>
      readWithReconnect(calls, bounded, { read: readSamples, buildRequest }),
    );
  }

  /**
   * Returns the node's load in the last hour, in intervals of 5 s, and its last slow requests.
   *
   * @example
   * const { intervals } = await client.inspection.load();
   */
  load(options: CallOptions = {}): Promise<LoadAnswer> {
    return this.read("inspection.load", isLoadAnswer, { path: "/v1/inspect/load" }, options);
  }

  /**
   * Returns the node's version and flags, without secrets. It needs the `operate` right.
   *
   * @example
   * const { settings } = await client.inspection.settings();
   */
  settings(options: CallOptions = {}): Promise<SettingsAnswer> {
    return this.read(
      "inspection.settings",
      isSettingsAnswer,
      { path: "/v1/inspect/settings" },
      options,
    );
  }

  /**
   * Explains in plain text why there is no leader, why writes wait or why a follower lags.
   *
   * @example
   * const { ok, summary } = await client.inspection.why();
   * if (!ok) console.log(summary);
   */
  why(options: CallOptions = {}): Promise<WhyAnswer> {
    return this.read("inspection.why", isWhyAnswer, { path: "/v1/why" }, options);
  }

  /**
   * Returns the key prefixes and accounts that hold the most memory, and the node's budgets. The
   * node scans the keys, so do not call it often.
   *
   * @example
   * const { prefixes, owners } = await client.inspection.usage({ prefix: "jobs/" });
   */
  async usage(options: UsageOptions = {}): Promise<UsageAnswer> {
    const checked = this.calls.checkedOptions("inspection.usage", options);
    const { limit, prefix } = checked;
    const request = { path: "/v1/usage", query: { limit, prefix } };
    const call = { shape: isUsageAnswer, send: jsonRequest(request), isLong: true } as const;
    return (await this.calls.run({ ...call, retryPolicy: "read", probe: "/livez" }, checked)).data;
  }

  /**
   * Returns the node's budgets, such as watches and large responses, and who holds them.
   *
   * @example
   * const { budgets } = await client.inspection.budgets();
   */
  async budgets(options: BudgetsOptions = {}): Promise<BudgetsAnswer> {
    const checked = this.calls.checkedOptions("inspection.budgets", options);
    const request = { path: "/v1/usage/budgets", query: { limit: checked.limit } };
    return this.send(isBudgetsAnswer, request, checked);
  }

  private async read<Data>(
    call: CallName,
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    return this.send(shape, request, this.calls.checkedOptions(call, options));
  }

  private async send<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    // These routes respond immediately and accept no timeout.
    const send = jsonRequest({ ...request, isUntimed: true });
    return (await this.calls.run({ retryPolicy: "read", shape, send }, options)).data;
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
