/**
 * Keeps the Raft chart alive: feeds it one event at a time and hands out, after each step, the
 * effects of that step in order. A failing step has no effects: the node stops instead.
 */
import { type Actor, createActor } from "xstate";
import { configurationOf, isConfigurationPending, updated } from "../machines/raft/context";
import type { raftMachine } from "../machines/raft/raft.machine";
import { FastPath, isIn } from "../machines/raft/steps";
import type { RaftContext, RaftEffect, RaftEvent, RaftInput } from "../machines/raft/types";
import { FatalError } from "../model/errors";
import type { Configuration, NodeId, Role, Term } from "../model/types";
import type { Clock } from "./clock";
import type { Cause, MachineWatch, RaftState } from "./machine-watch";

/** The node's role, as status and log show it. */
export interface RoleStatus {
  readonly state: "follower" | "preCandidate" | "candidate" | "leader";
  readonly term: Term;
  readonly leaderId: NodeId | null;
  /** The node that leadership is transferred to. */
  readonly transferTo: NodeId | null;
}

export interface RaftHostOptions {
  readonly input: RaftInput;
  readonly clock: Clock;
  /** The chart to run; a test may provide other rules by name. */
  readonly machine: typeof raftMachine;
  readonly watch: MachineWatch | null;
  /** Goes to `EffectRunner.carryOut`, which cannot exist before the host that it steps. */
  carryOut(effect: RaftEffect): void;
  /** Other configurations are in the log, or the latest is committed now; after the effects. */
  onConfigurations(): void;
  /** After the effects of the step that changed it. */
  onRoleChanged(after: RoleStatus, before: RoleStatus, cause: string): void;
  onFailure(error: FatalError): void;
}

/** What XState asks of an actor. */
type RaftLogic = Pick<
  typeof raftMachine,
  "transition" | "getInitialSnapshot" | "getPersistedSnapshot" | "start"
>;

/** Something that steps the chart: an event, or a timer's. */
interface Step {
  readonly run: () => void;
  readonly cause: Cause<RaftEvent>;
}

const roles: Readonly<Record<RoleStatus["state"], Role>> = {
  follower: "Follower",
  preCandidate: "Candidate",
  candidate: "Candidate",
  leader: "Leader",
};

export class RaftHost {
  readonly #options: RaftHostOptions;
  readonly #chart: Actor<RaftLogic>;
  readonly #fastPath: FastPath;
  readonly #timers: RestartableTimers;
  readonly #waiting: Step[] = [];
  /** The chart's state, with what the steps since then have changed. */
  #state: RaftState;
  #effects: RaftEffect[] = [];
  #isStepping = false;
  #isOver = false;
  standing: RoleStatus;
  #configurations: RaftContext["configurations"];
  #isConfigurationPending: boolean;

  constructor(options: RaftHostOptions) {
    this.#options = options;
    const { clock, input, machine } = options;
    this.#fastPath = FastPath.of(machine);
    // Timers fire outside a step, so that each is a step of its own.
    this.#timers = new RestartableTimers(clock, (run) => this.#take({ run, cause: "a timer" }));
    this.#chart = createActor(this.#logicOf(machine), { id: "raft", input, clock: this.#timers });
    this.#chart.on("*", (effect) => this.#effects.push(effect));
    this.#chart.subscribe({ error: (error) => this.#fail(error) });
    this.#state = this.#chart.getSnapshot();
    this.standing = this.#look();
    this.#configurations = this.context.configurations;
    this.#isConfigurationPending = isConfigurationPending(this.context);
  }

  get context(): RaftContext {
    return this.#state.context;
  }
  /** The latest configuration in the log, which is the one in force. */
  get configuration(): Configuration {
    return configurationOf(this.context);
  }
  /** Where requests for the leader go: to this node, to a peer, or nowhere yet. */
  get route(): "here" | NodeId | null {
    if (this.isServing) return "here";
    return this.standing.state === "leader" ? null : this.standing.leaderId;
  }
  get role(): Role {
    return roles[this.standing.state];
  }
  /** Whether new proposals would be appended here. */
  get isServing(): boolean {
    return isIn(this.#state, "leader", "serving");
  }

  /** Whether this node leads, or has heard from a leader within its lease. */
  get isLed(): boolean {
    return this.standing.state === "leader" || isIn(this.#state, "follower", "leased");
  }

  start(): void {
    this.#take({ run: () => this.#chart.start(), cause: "the start" });
  }

  /** One event, whole, with all its effects; events that its effects cause come after. */
  step(event: RaftEvent): void {
    this.#take({ run: () => this.#chart.send(event), cause: event });
  }

  stop(): void {
    this.#isOver = true;
    this.#chart.stop();
  }

  /** The chart, which goes on from the state as it is. */
  #logicOf(machine: RaftLogic): RaftLogic {
    return {
      getInitialSnapshot: (scope, input) => machine.getInitialSnapshot(scope, input),
      getPersistedSnapshot: (snapshot) => machine.getPersistedSnapshot(snapshot),
      start: (snapshot) => machine.start(snapshot),
      transition: (snapshot, event, scope) =>
        machine.transition({ ...snapshot, context: this.context }, event, scope),
    };
  }

  #take(step: Step): void {
    this.#waiting.push(step);
    if (this.#isStepping) return;
    this.#isStepping = true;
    try {
      for (let next = this.#waiting.shift(); next; next = this.#waiting.shift()) this.#run(next);
    } catch (error) {
      // Effects that were not carried out are missing for good, so the node cannot go on.
      this.#fail(error);
    } finally {
      this.#isStepping = false;
    }
  }

  #run({ run, cause }: Step): void {
    if (this.#isOver) return;
    const plainly = this.#stepPlainly(cause);
    const effects = plainly ?? this.#stepByChart(run);
    const why = this.#options.watch?.raft(this.#state, cause);
    for (const effect of effects) {
      if (this.#isOver) return;
      this.#options.carryOut(effect);
    }
    if (plainly !== null && this.context.configurations === this.#configurations) return;
    this.#noteConfigurations();
    this.#noteRole(cause, why);
  }

  #stepByChart(run: () => void): readonly RaftEffect[] {
    run();
    this.#state = this.#chart.getSnapshot();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /** Does without XState what leaves the chart where it is; null for all else. */
  #stepPlainly(cause: Cause<RaftEvent>): readonly RaftEffect[] | null {
    if (typeof cause === "string") return null;
    const { context, value } = this.#state;
    const update = this.#fastPath.step(this.#state, cause, this.#timers);
    if (update === null) return null;
    this.#state = { value, context: updated(context, update) };
    return update.effects ?? [];
  }

  #noteConfigurations(): void {
    const { configurations } = this.context;
    const isPending = isConfigurationPending(this.context);
    const isSame = configurations === this.#configurations;
    if (isSame && isPending === this.#isConfigurationPending) return;
    this.#configurations = configurations;
    this.#isConfigurationPending = isPending;
    this.#options.onConfigurations();
  }

  #noteRole(cause: Step["cause"], why: string | null = null): void {
    const before = this.standing;
    const after = this.#look();
    const isSame =
      after.state === before.state &&
      after.term === before.term &&
      after.leaderId === before.leaderId &&
      after.transferTo === before.transferTo;
    if (isSame) return;
    this.standing = after;
    this.#options.onRoleChanged(after, before, why ?? inWords(cause));
  }

  #look(): RoleStatus {
    const { value, context } = this.#state;
    const state = typeof value === "string" ? value : stateOf(value);
    const { currentTerm: term, leaderId, leadership } = context;
    return { state, term, leaderId, transferTo: leadership?.transferTo ?? null };
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (error instanceof FatalError) {
      this.#options.onFailure(error);
      return;
    }
    const message = error instanceof Error ? error.message : String(error);
    this.#options.onFailure(
      new FatalError("machine_failed", `the Raft machine failed: ${message}`, {
        nextStep: "keep the data directory and report this; the other nodes carry on",
        cause: error,
      }),
    );
  }
}

function stateOf(value: object): RoleStatus["state"] {
  return "leader" in value ? "leader" : "follower";
}

function inWords(cause: Step["cause"]): string {
  if (typeof cause === "string") return cause;
  return cause.type === "received" ? `${cause.message.type} from node ${cause.from}` : cause.type;
}

/** A difference of clock readings may be off by so much. */
const ROUNDING_MS = 1e-6;

interface Timer {
  readonly fire: () => void;
  readonly delayMs: number;
  dueMs: number;
  handle: unknown;
}

/**
 * XState's timers. All can begin anew at the cost of a subtraction, because a follower does that
 * with every message of its leader: only as a timer fires is it looked whether it is really due.
 */
class RestartableTimers {
  readonly #clock: Clock;
  readonly #take: (fire: () => void) => void;
  readonly #pending = new Set<Timer>();

  constructor(clock: Clock, take: (fire: () => void) => void) {
    this.#clock = clock;
    this.#take = take;
  }

  setTimeout(fire: () => void, delayMs: number): Timer {
    const timer = { fire, delayMs, dueMs: this.#clock.nowMs() + delayMs, handle: null };
    this.#pending.add(timer);
    this.#arm(timer, delayMs);
    return timer;
  }

  clearTimeout(timer: Timer): void {
    if (this.#pending.delete(timer)) this.#clock.clearTimeout(timer.handle);
  }

  restart(): void {
    const nowMs = this.#clock.nowMs();
    for (const timer of this.#pending) timer.dueMs = nowMs + timer.delayMs;
  }

  #arm(timer: Timer, delayMs: number): void {
    timer.handle = this.#clock.setTimeout(() => {
      const remainingMs = timer.dueMs - this.#clock.nowMs();
      if (remainingMs > ROUNDING_MS) {
        this.#arm(timer, remainingMs);
        return;
      }
      this.#pending.delete(timer);
      this.#take(timer.fire);
    }, delayMs);
  }
}
