import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** Selects the nth log write from now. */
  readonly after: number;
  /** Bytes written before the disk reports ENOSPC. */
  readonly bytesTaken: number;
}

/**
 * One write fails partway with ENOSPC, as can happen with quotas or copy-on-write file systems. No
 * part of it may remain. Startup is exempt, because it appends no entries.
 */
export const refusedAppend: ActionKind<Params> = {
  name: "refusedAppend",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    after: random.whole(1, 5),
    bytesTaken: random.pick([0, 10, 60, 200]),
  }),
  perform(run, { node, after, bytesTaken }) {
    const victim = run.target(node);
    let left = after;
    victim.diskFault = ({ kind, name }) => {
      const isAppend = kind === "write" && name.startsWith("log-") && victim.running !== null;
      if (!isAppend || --left > 0) return null;
      victim.diskFault = () => null;
      return { kind: "noSpace", bytesTaken };
    };
  },
};
