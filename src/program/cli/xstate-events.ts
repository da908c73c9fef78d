/**
 * Translates a node's recorded transitions into the events of XState's inspector. They contain
 * only charts, the names of states and events, terms and log indexes. Contexts and reasons are left
 * out, because the inspector's page belongs to a third party.
 */
import { type ChartAnswer, type Client, isClientError, type Transition } from "../../client/index";

/** The version of `@statelyai/inspect` whose format the events have. */
const FORMAT_VERSION = "0.7.2";

type InspectionEvent = Record<"_version" | "createdAt" | "id" | "rootId" | "sessionId", string> &
  (
    | { type: "@xstate.actor"; name: string; definition: string; snapshot: object }
    | { type: "@xstate.event"; event: { type: string } }
    | { type: "@xstate.snapshot"; event: { type: string }; snapshot: object }
  );

export interface InspectorFeed {
  /** A machine or a kind of machine. Undefined selects all. */
  readonly machine: string | undefined;
  readonly signal: AbortSignal;
  readonly send: (event: InspectionEvent) => void;
}

type Step = Pick<Transition, "event" | "machine" | "node" | "to" | "wall_ms"> &
  Partial<Pick<Transition, "index" | "term">>;

/** Presents each machine of one node as an actor to one inspector. */
export class NodeActors {
  /** Machine definitions as JSON, by chart name. */
  private readonly definitions = new Map<string, string>();
  /** The state that was sent last, by machine. It is null for a machine that has stopped. */
  private readonly states = new Map<string, string | null>();
  private eventCount = 0;

  constructor(
    private readonly client: Client,
    private readonly feed: InspectorFeed,
  ) {}

  /**
   * Sends the current states and then every transition. Returns the reason when it can no longer do
   * so without a gap. Call it again to resume.
   */
  async follow(): Promise<string> {
    const { machine, signal } = this.feed;
    try {
      const from = (await this.sendCurrentStates()) + 1;
      for await (const followed of this.client.inspection.follow({ from, machine, signal })) {
        if (followed.kind === "transition") this.sendStep(followed.transition);
        else if (followed.kind === "lost") return followed.reason;
        else if (followed.kind === "gap") return "some transitions are no longer available";
      }
      return "the inspector has disconnected";
    } catch (error) {
      if (isClientError(error) || signal.aborted) return String(error);
      throw error;
    }
  }

  /** Returns the sequence number of the last transition that the states include. */
  private async sendCurrentStates(): Promise<number> {
    const { inspection } = this.client;
    const { machine: wanted, signal } = this.feed;
    for (const name of (await inspection.chart("raft", { signal })).charts) {
      if (this.definitions.has(name)) continue;
      const chart = await inspection.chart(name, { signal });
      this.definitions.set(name, JSON.stringify(machineConfig(chart)));
    }
    const { last_seq, machines, node, wall_ms } = await inspection.machines({ signal });
    const current = new Map(machines.map(({ machine, state }) => [machine, state]));
    for (const machine of new Set([...current.keys(), ...this.states.keys()])) {
      const to = current.get(machine) ?? null;
      const isWanted = wanted === undefined || `${machine}/`.startsWith(`${wanted}/`);
      if (!isWanted || to === this.states.get(machine)) continue;
      this.sendStep({ event: "xstate.init", machine, node, to, wall_ms });
    }
    return last_seq;
  }

  private sendStep({ event: type, index, machine, node, term, to, wall_ms }: Step): void {
    const { send } = this.feed;
    const sessionId = `node ${node} ${machine}`;
    const header = () => ({
      _version: FORMAT_VERSION,
      id: `${node}:${++this.eventCount}`,
      createdAt: `${Math.round(wall_ms)}`,
      rootId: sessionId,
      sessionId,
    });
    const snapshot = {
      status: to === null ? "stopped" : "active",
      value: stateValue(to ?? this.states.get(machine) ?? ""),
      context: { term, index },
    };
    if (!this.states.has(machine)) {
      const [kind = ""] = machine.split("/");
      const chart = this.definitions.get(kind === "link" ? "connection" : kind);
      const actor = { name: sessionId, definition: chart ?? JSON.stringify({ id: kind }) };
      send({ ...header(), type: "@xstate.actor", ...actor, snapshot });
    }
    this.states.set(machine, to);
    const event = { type };
    send({ ...header(), type: "@xstate.event", event });
    send({ ...header(), type: "@xstate.snapshot", event, snapshot });
  }
}

/** Converts a path such as `leader.serving` to XState's `{ leader: "serving" }`. */
function stateValue(path: string): string | object {
  const [key = "", ...rest] = path.split(".");
  return rest.length === 0 ? key : { [key]: stateValue(rest.join(".")) };
}

/** Rebuilds the argument of `createMachine` from a node's chart, whatever its version. */
function machineConfig({ chart, states, transitions }: ChartAnswer): object {
  const root = states.find(({ parent }) => parent === null);
  const stateConfig = ({ entry, exit, id, initial, type }: (typeof states)[number]): object => {
    const own = transitions.filter(({ from }) => from === id);
    const candidates = (trigger: string) =>
      own
        .filter(({ event }) => event === trigger)
        .map(({ actions, guard, to }) => ({
          actions,
          ...(guard !== null && guard !== "else" && { guard }),
          ...(to !== null && { target: to === root?.id ? `#${chart}` : `#${chart}.${to}` }),
        }));
    const on: Record<string, object> = {};
    const after: Record<string, object> = {};
    for (const { event } of own) {
      if (event.startsWith("after ")) after[event.replace("after ", "")] = candidates(event);
      else if (event !== "") on[event] = candidates(event);
    }
    const children = states.filter(({ parent }) => parent === id);
    return {
      type,
      entry,
      exit,
      on,
      after,
      always: candidates(""),
      initial: children.find((child) => child.id === initial)?.key,
      states: Object.fromEntries(children.map((child) => [child.key, stateConfig(child)])),
    };
  };
  return { id: chart, ...(root && stateConfig(root)) };
}
