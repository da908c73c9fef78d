/**
 * Runs the Raft machine. It processes one event at a time and executes each step's effects in
 * order. If a step throws, its effects are discarded and the node stops.
 *
 * Most events, such as a batch of writes or its acknowledgment, leave the node's role unchanged.
 * They take the *fast path*, which calls the machine's rule without the overhead of XState. All
 * other events go through the statechart.
 */
import { type Actor, createActor } from "xstate";
import { messageOf } from "../../base/thrown";
import { configurationOf, isConfigurationPending, updated } from "../../machines/raft/context";
import { FastPath, isIn } from "../../machines/raft/fast-path";
import type { raftMachine } from "../../machines/raft/raft.machine";
import type { RaftContext, RaftEffect, RaftEvent, RaftInput } from "../../machines/raft/types";
import { FatalError } from "../../model/errors";
import type { Configuration, NodeId, Role, Term } from "../../model/types";
import type { Clock } from "../runtime/clock";
import type { Cause, MachineWatch, RaftState } from "../runtime/machine-watch";

/** The node's role, as shown in status reports and logs. */
export interface RoleStatus {
  readonly state: "follower" | "preCandidate" | "candidate" | "leader";
  readonly term: Term;
  readonly leaderId: NodeId | null;
  /** The node that leadership is transferred to. */
  readonly transferTo: NodeId | null;
}

export interface RaftActorOptions {
  readonly input: RaftInput;
  readonly clock: Clock;
  /** The machine to run. Tests can override its rules. */
  readonly machine: typeof raftMachine;
  readonly watch: MachineWatch | null;
  /**
   * Calls `EffectRunner.run`. It is a callback because the runner is constructed after the actor.
   */
  runEffect(effect: RaftEffect): void;
  /** Called after the effects of a step that changed or committed a configuration. */
  onConfigurations(): void;
  /** Called after the effects of a step that changed the role status. */
  onRoleChanged(after: RoleStatus, before: RoleStatus, cause: string): void;
  onFailure(error: FatalError): void;
}

/** The subset of the machine that XState needs to run an actor. */
type RaftLogic = Pick<
  typeof raftMachine,
  "transition" | "getInitialSnapshot" | "getPersistedSnapshot" | "start"
>;

/** A queued event or timer callback. */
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

export class RaftActor {
  readonly #options: RaftActorOptions;
  readonly #chart: Actor<RaftLogic>;
  readonly #fastPath: FastPath;
  readonly #timers: RestartableTimers;
  readonly #waiting: Step[] = [];
  /** The machine's state, including the context changes made by the fast path. */
  #state: RaftState;
  #effects: RaftEffect[] = [];
  #isStepping = false;
  #isStopped = false;
  roleStatus: RoleStatus;
  #configurations: RaftContext["configurations"];
  #isConfigurationPending: boolean;

  constructor(options: RaftActorOptions) {
    this.#options = options;
    const { clock, input, machine } = options;
    this.#fastPath = FastPath.of(machine);
    // Timers fire outside a step, so that each is a step of its own.
    this.#timers = new RestartableTimers(clock, (run) => this.#enqueue({ run, cause: "timer" }));
    this.#chart = createActor(this.#wrapLogic(machine), { id: "raft", input, clock: this.#timers });
    this.#chart.on("*", (effect) => this.#effects.push(effect));
    this.#chart.subscribe({ error: (error) => this.#fail(error) });
    this.#state = this.#chart.getSnapshot();
    this.roleStatus = this.#readRoleStatus();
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
  /** The destination for leader requests: this node, a peer, or null if there is none yet. */
  get route(): "here" | NodeId | null {
    if (this.isServing) return "here";
    return this.roleStatus.state === "leader" ? null : this.roleStatus.leaderId;
  }
  get role(): Role {
    return roles[this.roleStatus.state];
  }
  /** Whether new proposals would be appended here. */
  get isServing(): boolean {
    return isIn(this.#state, "leader", "serving");
  }

  /** Whether this node leads, or has heard from a leader within its lease. */
  get hasLeader(): boolean {
    return this.roleStatus.state === "leader" || isIn(this.#state, "follower", "leased");
  }

  start(): void {
    this.#enqueue({ run: () => this.#chart.start(), cause: "start" });
  }

  /** Processes an event and its effects. Events caused by those effects are queued after it. */
  step(event: RaftEvent): void {
    this.#enqueue({ run: () => this.#chart.send(event), cause: event });
  }

  stop(): void {
    this.#isStopped = true;
    this.#chart.stop();
  }

  /** Wraps the machine, so that each transition starts from the context that the fast path left. */
  #wrapLogic(machine: RaftLogic): RaftLogic {
    return {
      getInitialSnapshot: (scope, input) => machine.getInitialSnapshot(scope, input),
      getPersistedSnapshot: (snapshot) => machine.getPersistedSnapshot(snapshot),
      start: (snapshot) => machine.start(snapshot),
      transition: (snapshot, event, scope) =>
        machine.transition({ ...snapshot, context: this.context }, event, scope),
    };
  }

  #enqueue(step: Step): void {
    this.#waiting.push(step);
    if (this.#isStepping) return;
    this.#isStepping = true;
    try {
      for (let next = this.#waiting.shift(); next; next = this.#waiting.shift()) this.#run(next);
    } catch (error) {
      // Some effects were not executed, so the node cannot continue safely.
      this.#fail(error);
    } finally {
      this.#isStepping = false;
    }
  }

  #run({ run, cause }: Step): void {
    if (this.#isStopped) return;
    const fastEffects = this.#stepFastPath(cause);
    const effects = fastEffects ?? this.#stepByChart(run);
    const why = this.#options.watch?.raft(this.#state, cause);
    for (const effect of effects) {
      if (this.#isStopped) return;
      this.#options.runEffect(effect);
    }
    // The fast path never changes the role, so there is usually nothing to report.
    if (fastEffects !== null && this.context.configurations === this.#configurations) return;
    this.#reportConfigurationChange();
    this.#reportRoleChange(cause, why);
  }

  #stepByChart(run: () => void): readonly RaftEffect[] {
    run();
    this.#state = this.#chart.getSnapshot();
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /**
   * Runs a step without XState and returns its effects, or null if the fast path does not apply.
   */
  #stepFastPath(cause: Cause<RaftEvent>): readonly RaftEffect[] | null {
    if (typeof cause === "string") return null;
    const { context, value } = this.#state;
    const update = this.#fastPath.step(this.#state, cause, this.#timers);
    if (update === null) return null;
    this.#state = { value, context: updated(context, update) };
    return update.effects ?? [];
  }

  #reportConfigurationChange(): void {
    const { configurations } = this.context;
    const isPending = isConfigurationPending(this.context);
    const isSame = configurations === this.#configurations;
    if (isSame && isPending === this.#isConfigurationPending) return;
    this.#configurations = configurations;
    this.#isConfigurationPending = isPending;
    this.#options.onConfigurations();
  }

  #reportRoleChange(cause: Step["cause"], why: string | null = null): void {
    const before = this.roleStatus;
    const after = this.#readRoleStatus();
    const isSame =
      after.state === before.state &&
      after.term === before.term &&
      after.leaderId === before.leaderId &&
      after.transferTo === before.transferTo;
    if (isSame) return;
    this.roleStatus = after;
    this.#options.onRoleChanged(after, before, why ?? describeCause(cause));
  }

  #readRoleStatus(): RoleStatus {
    const { value, context } = this.#state;
    const state = typeof value === "string" ? value : toRoleState(value);
    const { currentTerm: term, leaderId, leadership } = context;
    return { state, term, leaderId, transferTo: leadership?.transferTo ?? null };
  }

  #fail(error: unknown): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    if (error instanceof FatalError) {
      this.#options.onFailure(error);
      return;
    }
    const message = messageOf(error);
    this.#options.onFailure(
      new FatalError("machine_failed", `the Raft machine failed: ${message}`, {
        nextStep: "keep the data directory and report this; the other nodes keep running",
        cause: error,
      }),
    );
  }
}

function toRoleState(value: object): RoleStatus["state"] {
  return "leader" in value ? "leader" : "follower";
}

function describeCause(cause: Step["cause"]): string {
  if (typeof cause === "string") return cause;
  return cause.type === "received" ? `${cause.message.type} from node ${cause.from}` : cause.type;
}

/** Tolerance for floating-point error when subtracting clock readings. */
const ROUNDING_MS = 1e-6;

interface Timer {
  readonly fire: () => void;
  readonly delayMs: number;
  dueMs: number;
  handle: unknown;
}

/**
 * Timers for XState that are cheap to restart, which a follower does on every message from the
 * leader. A restart only moves the due time. A timer that fires early is armed again.
 */
class RestartableTimers {
  readonly #clock: Clock;
  readonly #enqueue: (fire: () => void) => void;
  readonly #pending = new Set<Timer>();

  constructor(clock: Clock, enqueue: (fire: () => void) => void) {
    this.#clock = clock;
    this.#enqueue = enqueue;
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
      this.#enqueue(timer.fire);
    }, delayMs);
  }
}
