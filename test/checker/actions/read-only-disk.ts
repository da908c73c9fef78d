import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  readonly ms: number;
}

/** The file system becomes read-only, as after an I/O error. The node must stop. */
export const readOnlyDisk: ActionKind<Params> = {
  name: "readOnlyDisk",
  group: "fault",
  draw: (random, plan) => ({ node: drawTarget(random, plan), ms: random.whole(50, 1500) }),
  perform(run, { node, ms }) {
    const victim = run.target(node);
    run.exemptions.allowStop(victim, "readOnlyDisk", () => victim.disk.readOnly);
    victim.disk.readOnly = true;
    run.later(ms, () => {
      victim.disk.readOnly = false;
      victim.boot();
    });
  },
};
