import { type ActorOptions, type AnyStateMachine, createActor, type EmittedFrom } from "xstate";
import { FakeClock } from "../support/fake-clock";

/** Runs a machine manually. Each event and each wait returns the resulting effects. */
export function runMachine<Machine extends AnyStateMachine>(machine: Machine, input: unknown) {
  const clock = new FakeClock();
  const actor = createActor(machine, { id: machine.id, clock, input } as ActorOptions<Machine>);
  const effects: EmittedFrom<Machine>[] = [];
  actor.on("*", (effect) => effects.push(effect));
  actor.start();
  return {
    clock,
    /** The effects since they were last taken. */
    take: () => effects.splice(0),
    get state() {
      return actor.getSnapshot().value;
    },
    get context() {
      return actor.getSnapshot().context;
    },
    send(...events) {
      for (const event of events) actor.send(event);
      return this.take();
    },
    after(ms: number) {
      clock.advance(ms);
      return this.take();
    },
  };
}
