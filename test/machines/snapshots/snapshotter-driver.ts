/** Drives a snapshot machine manually. Each method returns the emitted effects. */
import { expect } from "bun:test";
import { snapshotterMachine } from "../../../src/machines/snapshots/snapshotter.machine";
import type {
  SnapshotterEffect,
  SnapshotterEvent,
  SnapshotterInput,
  SnapshotterOutcome,
  TakenSnapshot,
} from "../../../src/machines/snapshots/snapshotter-setup";
import { logIndex } from "../../../src/model/types";
import { runMachine } from "../run-machine";

export const settings: SnapshotterInput = {
  snapshotEntries: 100,
  snapshotBytesMin: 1_000,
  relief: { snapshotBytesMax: 2_000, logBytesMin: 500 },
  intervalMs: 60_000,
  phase: { rank: 0, of: 3 },
  lastSnapshot: null,
  recoveredLogBytes: 0,
};

type Begun = Extract<SnapshotterEffect, { type: "beginSnapshot" }>;
type TakenAbout = Partial<Omit<TakenSnapshot, "index">>;

/** A small, uncompressed snapshot by default. */
export const taken = (index: number, about: TakenAbout = {}): TakenSnapshot => ({
  index: logIndex(index),
  bytes: 100,
  parts: 10,
  stateBytes: about.bytes ?? 100,
  ...about,
});

export const begins = ["rollLog", "beginSnapshot", "writeSnapshot"] as const;
const finished = (outcome: SnapshotterOutcome) => `finished ${outcome}` as const;

export function start(input: Partial<SnapshotterInput> = {}) {
  const machine = runMachine(snapshotterMachine, { ...settings, ...input });
  let requested: Begun | null = null;
  const named = (effects: readonly SnapshotterEffect[]) =>
    effects.map((effect) => {
      if (effect.type === "beginSnapshot") requested = effect;
      return effect.type === "finished" ? finished(effect.outcome) : effect.type;
    });
  const send = (event: SnapshotterEvent) => named(machine.send(event));
  return {
    get state() {
      return machine.state;
    },
    send,
    /** The last `beginSnapshot` effect. */
    get requested() {
      if (!requested) throw new Error("no snapshot was asked for");
      return requested;
    },
    /** `lastIndex` is the end of the log. By default, all entries are applied. */
    apply: (appliedIndex: number, logBytes = 0, lastIndex = appliedIndex) =>
      send({
        type: "applied",
        appliedIndex: logIndex(appliedIndex),
        logBytes,
        logIndex: logIndex(lastIndex),
      }),
    request: () => send({ type: "snapshot.requested" }),
    written: () => send({ type: "snapshot.written" }),
    sync: () => send({ type: "snapshot.synced" }),
    publish: (index: number, about: TakenAbout = {}) =>
      send({ type: "snapshot.published", snapshot: taken(index, about) }),
    cut: () => send({ type: "log.cut" }),
    install: (index: number, about: TakenAbout = {}) =>
      send({ type: "snapshot.installed", snapshot: taken(index, about) }),
    lackRoom: () => send({ type: "room.lacking" }),
    elapse: (ms: number) => named(machine.after(ms)),
  };
}
export type Compaction = ReturnType<typeof start>;

/** Runs a snapshot from its first slice to the log truncation. */
export function finish(compaction: Compaction, index: number, about: TakenAbout = {}): void {
  compaction.written();
  compaction.sync();
  compaction.publish(index, about);
  expect(compaction.cut()).toEqual(["finished published"]);
  expect(compaction.state).toBe("idle");
}

/** States in which a snapshot is in progress but not published. */
export const inProgress: readonly (readonly [string, () => Compaction])[] = [
  ["snapshotting", () => begun()],
  ["publishing, syncing", () => after(begun(), (one) => one.written())],
  [
    "publishing, naming",
    () =>
      after(
        begun(),
        (one) => one.written(),
        (one) => one.sync(),
      ),
  ],
];
export function begun(): Compaction {
  const compaction = start();
  expect(compaction.apply(100)).toEqual([...begins]);
  return compaction;
}
export function after(compaction: Compaction, ...deeds: ((one: Compaction) => void)[]): Compaction {
  for (const deed of deeds) deed(compaction);
  return compaction;
}
