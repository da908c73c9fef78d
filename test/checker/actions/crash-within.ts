import type { DiskOperation } from "../../../src/simulation/disk/disk-faults";
import { isMarkLoose } from "../invariants/stored-log";
import { type ActionKind, drawTarget, type Target } from "../scenario";

/** The kinds of operation before which a node can crash. */
const crashPoints = [
  { kind: "write", file: "log-" },
  { kind: "sync", file: "log-" },
  { kind: "create", file: "log-" },
  { kind: "write", file: "hard-state" },
  { kind: "sync", file: "hard-state" },
  { kind: "syncDirectory", file: "" },
  { kind: "remove", file: "log-" },
  { kind: "create", file: "snapshot-" },
  { kind: "write", file: "snapshot-" },
  { kind: "sync", file: "snapshot-" },
  { kind: "rename", file: "snapshot-" },
  { kind: "remove", file: "snapshot-" },
  { kind: "send", file: "" },
] as const;

interface Params {
  readonly node: Target;
  readonly place: { readonly kind: DiskOperation["kind"] | "send"; readonly file: string };
  /** Selects the nth such operation from now. */
  readonly after: number;
  readonly downMs: number;
}

/**
 * The power fails between two effects of one step: before a write, a sync or a message. A node with
 * a damaged log may have detected that through an unsynced mark. It syncs the mark before it
 * changes the log, and the crash waits until then, because an earlier one would be undetectable.
 */
export const crashWithin: ActionKind<Params> = {
  name: "crashWithin",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    place: random.pick(crashPoints),
    after: random.whole(1, 8),
    downMs: random.whole(1, 400),
  }),
  perform(run, { node, place, after, downMs }) {
    const victim = run.target(node);
    let left = after;
    const isDue = () => {
      if (--left > 0) return false;
      disarm();
      run.later(downMs, () => victim.boot());
      return true;
    };
    const isTooEarly = () => {
      const isStartingDamaged = victim.running === null && run.isDamaged(victim);
      const needsMark = isStartingDamaged && place.file !== "log-" && isMarkLoose(victim.disk);
      return run.exemptions.applies("unmarkedDamage", needsMark);
    };
    const disarm = () => {
      victim.diesBeforeSend = () => false;
      victim.diskFault = () => null;
    };
    if (place.kind === "send") victim.diesBeforeSend = isDue;
    else {
      victim.diskFault = ({ kind, name }) => {
        const isCrashPoint = kind === place.kind && name.startsWith(place.file);
        return isCrashPoint && !isTooEarly() && isDue() ? { kind: "crash" } : null;
      };
    }
  },
};
