/**
 * Runs an XState machine and executes its effects in order.
 *
 * Effects are collected during a step and executed after it. An exception in an effect therefore
 * reaches the caller, and an effect can safely send the next event. Timer callbacks are wrapped so
 * that the effects of their steps also run.
 */
import {
  type ActorOptions,
  type AnyStateMachine,
  createActor,
  type EmittedFrom,
  type EventFromLogic,
  type InputFrom,
  type SnapshotFrom,
} from "xstate";
import { FatalError } from "../../model/errors";
import type { Clock } from "./clock";
import type { Cause } from "./machine-watch";

export interface MachineHostOptions<Machine extends AnyStateMachine> {
  /** The actor's name in traces. XState's default is a process-wide counter. */
  readonly id: string;
  readonly input: InputFrom<Machine>;
  readonly clock: Clock;
  readonly perform: (effect: EmittedFrom<Machine>) => void;
  /** Observes the state after each step, before the step's effects run. */
  readonly watch?: (snapshot: SnapshotFrom<Machine>, cause: Cause<EventFromLogic<Machine>>) => void;
}

export interface MachineHost<Machine extends AnyStateMachine> {
  /** Throws `FatalError` (`machine_failed`) if an action throws, which stops the machine. */
  send(event: EventFromLogic<Machine>): void;
  snapshot(): SnapshotFrom<Machine>;
  /** Cancels the machine's timers. No event may be sent afterwards. */
  stop(): void;
}

/** Starts `machine` and performs the effects of its first state. */
export function hostMachine<Machine extends AnyStateMachine>(
  machine: Machine,
  { id, input, clock, perform, watch = () => {} }: MachineHostOptions<Machine>,
): MachineHost<Machine> {
  const waiting: EmittedFrom<Machine>[] = [];
  let draining = false;
  let failure: unknown = null;

  const drain = () => {
    if (failure !== null) {
      throw new FatalError("machine_failed", `the ${id} machine failed: ${failure}`, {
        nextStep: "restart the node and report this line",
        cause: failure,
      });
    }
    // A nested step leaves its effects to the loop that is already running.
    if (draining) return;
    draining = true;
    try {
      for (let effect = waiting.shift(); effect !== undefined; effect = waiting.shift()) {
        perform(effect);
      }
    } finally {
      draining = false;
    }
  };

  const options: unknown = {
    id,
    input,
    clock: {
      setTimeout: (step: () => void, delayMs: number) =>
        clock.setTimeout(() => {
          step();
          notifyObserver("timer");
          drain();
        }, delayMs),
      clearTimeout: (handle: unknown) => clock.clearTimeout(handle),
    },
  };
  // TypeScript cannot verify that the options of a generic machine are complete.
  const actor = createActor<AnyStateMachine>(machine, options as ActorOptions<AnyStateMachine>);
  actor.on("*", (effect) => waiting.push(effect as EmittedFrom<Machine>));
  actor.subscribe({
    error: (error) => {
      failure = error;
    },
  });
  const notifyObserver = (cause: Cause<EventFromLogic<Machine>>) =>
    watch(actor.getSnapshot() as SnapshotFrom<Machine>, cause);
  actor.start();
  notifyObserver("start");
  drain();
  return {
    send(event) {
      actor.send(event);
      notifyObserver(event);
      drain();
    },
    snapshot: () => actor.getSnapshot() as SnapshotFrom<Machine>,
    stop: () => actor.stop(),
  };
}
