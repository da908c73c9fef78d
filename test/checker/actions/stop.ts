import { inspect } from "../../support/inspect";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** How long the node may keep serving during the transfer. */
  readonly leavingMs: number;
  readonly downMs: number;
}

/**
 * Simulates SIGTERM. The node transfers leadership, announces its departure, completes pending
 * requests and exits before it closes its files.
 */
export const stop: ActionKind<Params> = {
  name: "stop",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    leavingMs: random.pick([0, 5, 200]),
    downMs: Math.round(random.exponential(300)),
  }),
  perform(run, { node, leavingMs, downMs }) {
    const victim = run.target(node);
    const { process, running } = victim;
    if (!running || process.isPaused) return;
    const { actor } = running;
    // Both promises would settle only after the process has exited.
    const ignore = () => {};
    process.run(() => void actor.handOver().catch(ignore));
    const exit = () => {
      actor.stop().catch(ignore);
      run.clients.checkNoneOpen(victim);
      run.later(downMs, () => victim.boot());
      victim.kill();
    };
    const { clock } = run.cluster;
    const depart = () => inspect(actor).departures.announce(() => clock.schedule(0, exit, process));
    clock.schedule(leavingMs, victim.naming === null ? exit : depart, process);
  },
};
