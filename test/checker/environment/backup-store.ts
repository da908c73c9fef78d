/** A backup target that all simulated nodes share. It injects faults and checks every change. */
import { findBackups } from "../../../src/actors/backups/backup-names";
import type { BackupSchedule } from "../../../src/actors/backups/backup-schedule";
import { type BackupTarget, PARTIAL_SUFFIX } from "../../../src/actors/backups/backup-target";
import type { Clock } from "../../../src/actors/runtime/clock";
import type { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { loadSnapshot } from "../../../src/store/snapshots/snapshot-loader";
import { BACKUP_RESTORES, BACKUPS_RETAINED } from "../check-names";

export type TargetCall = "list" | "chunk" | "commit" | "remove";
/** `lost` applies the call, but reports a failure. */
export type TargetFault = "fail" | "hang" | "lost" | null;

export const DAY_MS = 86_400_000;

/** The days, in UTC, on which these backups were taken. */
export const daysOf = (backups: readonly { readonly wallMs: number }[]): ReadonlySet<number> =>
  new Set(backups.map(({ wallMs }) => Math.floor(wallMs / DAY_MS)));

export class BackupStore {
  readonly files = new Map<string, Uint8Array>();
  /** The names of all complete uploads, oldest first. */
  readonly uploads: string[] = [];
  /** The files that listings leave out. */
  readonly unlisted = new Set<string>();
  /** The files that cannot be deleted. */
  readonly locked = new Set<string>();
  /** How long new backups stay unlisted. */
  listingLagMs: () => number = () => 0;
  /** The nodes that start without a schedule. */
  readonly unscheduled = new Set<number>();
  /** The nodes that currently use a local directory in place of this target. */
  readonly unmounted = new Set<number>();
  /** Where the nodes run. Nodes that start with another value act like clones of their disks. */
  site = "home";
  fault: (call: TargetCall) => TargetFault = () => null;
  delayMs: () => number = () => 5;
  readonly #listedAtMs = new Map<string, number>();

  constructor(
    private readonly cluster: SimulatedCluster,
    readonly settings: Omit<BackupSchedule, "target" | "writer">,
  ) {
    const backupsOf = ({ id }: { readonly id: number }, clock: Clock) =>
      this.unscheduled.has(id)
        ? null
        : { ...settings, target: this.#mount(id, clock), writer: `${this.site}${id}` };
    Object.assign(cluster.recipe, { backupsOf });
  }

  /** The complete backups, newest first. */
  get backups() {
    return findBackups([...this.files.keys()]);
  }

  /** Loads a stored backup as a restore would. */
  load(name: string) {
    const bytes = this.files.get(name) ?? new Uint8Array();
    const read = (position: number, length: number) => bytes.slice(position, position + length);
    const file = { path: name, size: () => bytes.length, read };
    return loadSnapshot({ file, expected: {}, makeProjection: () => new KvProjection() }).state;
  }

  #mount(id: number, clock: Clock): BackupTarget {
    const shared = this.#connect(clock);
    const names = new Set<string>();
    const local: Omit<BackupTarget, "location"> = {
      list: async (prefix) => [...names].filter((name) => name.startsWith(prefix)),
      remove: async (name) => void names.delete(name),
      upload: async (name) => void names.add(name),
    };
    const current = () => (this.unmounted.has(id) ? local : shared);
    return {
      location: shared.location,
      list: (prefix) => current().list(prefix),
      remove: (name) => current().remove(name),
      upload: (name, chunks) => current().upload(name, chunks),
    };
  }

  /** The calls of a process that has died never complete, because its clock has stopped. */
  #connect(clock: Clock): BackupTarget {
    const call = async <Result>(name: TargetCall, work: () => Result): Promise<Result> => {
      const fault = this.fault(name);
      await new Promise<void>((resolve) => {
        if (fault !== "hang") clock.setTimeout(resolve, this.delayMs());
      });
      if (fault === "fail") throw new Error(`${name} failed`);
      const result = work();
      if (fault === "lost") throw new Error(`the response to ${name} was lost`);
      return result;
    };
    return {
      location: "simulated",
      list: (prefix) =>
        call("list", () =>
          [...this.files.keys()].filter((name) => name.startsWith(prefix) && this.#isListed(name)),
        ),
      remove: (name) => call("remove", () => this.#remove(name)),
      upload: async (name, chunks) => {
        const parts: Uint8Array[] = [];
        const partial = `${name}.1${PARTIAL_SUFFIX}`;
        for await (const chunk of chunks) {
          parts.push(chunk.slice());
          await call("chunk", () => this.files.set(partial, chunk));
        }
        await call("commit", () => {
          this.files.delete(partial);
          this.#commit(name, Buffer.concat(parts));
        });
      },
    };
  }

  #isListed(name: string): boolean {
    return (
      !this.unlisted.has(name) && this.cluster.clock.nowMs >= (this.#listedAtMs.get(name) ?? 0)
    );
  }

  #commit(name: string, bytes: Uint8Array): void {
    if (!this.files.has(name))
      this.#listedAtMs.set(name, this.cluster.clock.nowMs + this.listingLagMs());
    this.files.set(name, bytes);
    if (!this.uploads.includes(name)) this.uploads.push(name);
    try {
      const { historyBytes, revision } = this.load(name);
      if (historyBytes > 0) throw new Error("it has history");
      if (!name.includes(`-r${revision}-`)) throw new Error(`it has revision ${revision}`);
    } catch (error) {
      this.cluster.violate(BACKUP_RESTORES, `${name}: ${error}`);
    }
  }

  #remove(name: string): void {
    if (this.locked.has(name)) throw new Error(`${name} is locked`);
    if (!this.files.delete(name) || name.endsWith(PARTIAL_SUFFIX)) return;
    if (!this.uploads.includes(name))
      this.cluster.violate(BACKUPS_RETAINED, `${name} is a foreign file`);
    const left = this.uploads.filter((one) => this.files.has(one) && this.#isListed(one));
    if (left.length < this.settings.keep) {
      this.cluster.violate(BACKUPS_RETAINED, `${left.length} are left after ${name} was deleted`);
    }
    const daysLeft = daysOf(findBackups(this.uploads.filter((one) => this.files.has(one))));
    if (
      daysLeft.size < this.settings.keepDays &&
      !daysOf(findBackups([name])).isSubsetOf(daysLeft)
    ) {
      this.cluster.violate(BACKUPS_RETAINED, `${name} was the last backup of its day`);
    }
    const revisionOf = (one: string) => Number(/-r(\d+)-/.exec(one)?.[1]);
    if (left.every((one) => revisionOf(one) < revisionOf(name))) {
      this.cluster.violate(BACKUPS_RETAINED, `${name} had the highest revision`);
    }
  }
}
