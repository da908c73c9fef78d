import {
  findAllBackups,
  findBackups,
  findOverlapping,
  nextBackup,
} from "../../../src/actors/backups/backup-names";
import { BackupPruner } from "../../../src/actors/backups/backup-pruner";
import { BackupRun } from "../../../src/actors/backups/backup-run";
import { BACKUP_STALL_MS, BackupScheduler } from "../../../src/actors/backups/backup-scheduler";
import { KeyVersions } from "../../../src/store/kv/key-versions";
import { BACKUP_NOT_REPEATED, BACKUP_UP_TO_DATE, BACKUPS_RETAINED } from "../check-names";
import { BackupStore, DAY_MS, daysOf } from "../environment/backup-store";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

const SETTINGS = { intervalMs: 1000, keep: 2 };

/** Restarts the nodes with a backup schedule. */
function startBackups({ kit, run }: Stage, keepDays = 0): BackupStore {
  const store = new BackupStore(run.cluster, { ...SETTINGS, keepDays });
  for (const node of kit.nodes) kit.kill(node);
  for (const node of kit.nodes) kit.boot(node);
  return store;
}

function demandCurrent({ demand, kit }: Stage, store: BackupStore, ms: number): void {
  const revision = () => kit.cluster.leader()?.running?.projection.revision;
  demand(BACKUP_UP_TO_DATE, () => store.backups[0]?.revision === (revision() ?? -1), ms);
}

function writeAndBackUp(stage: Stage, store: BackupStore, text: string): void {
  stage.write(stage.kit.leader(), text);
  stage.kit.run(200);
  demandCurrent(stage, store, 5000);
}

/** Whether the store has only the newest backups and the first of each of `keepDays` days. */
function hasNoExpired({ backups, files, settings, uploads }: BackupStore): boolean {
  const own = backups.filter(({ name }) => uploads.includes(name));
  const daily = own.slice(settings.keep);
  // The other cluster's file remains, and nothing of an interrupted upload.
  const isClean = files.size === own.length + 1 && own.length >= settings.keep;
  return isClean && daily.length <= settings.keepDays && daysOf(daily).size === daily.length;
}

/** Crashes, partitions and wrong clocks, while days pass and the target fails or is slow. */
const underFaults = (keepDaysMin: number, keepDaysMax: number): Script => ({
  seedsMax: 2,
  play(stage) {
    const { kit, run } = stage;
    const calendar = run.cluster.random.fork("days");
    const store = startBackups(stage, calendar.whole(keepDaysMin, keepDaysMax));
    const random = run.cluster.random.fork("backups");
    store.files.set("balsa-another-01-000001-20200101T000000Z-r1-i1.backup", new Uint8Array());
    store.delayMs = () => random.next() ** 4 * 600;
    store.listingLagMs = () => (random.next() < 0.3 ? random.next() * 2500 : 0);
    store.fault = () => (random.next() < 0.06 ? (random.next() < 0.5 ? "fail" : "lost") : null);
    for (let round = 0; round < 12; round++) {
      if (keepDaysMax > 0 && calendar.chance(0.4)) {
        for (const node of kit.nodes) node.wallOffsetMs += DAY_MS;
      }
      const leader = kit.leader();
      stage.write(leader, `${round}`);
      kit.run(random.next() * 2000);
      const chance = random.next();
      if (chance < 0.25) kit.losePower(leader);
      else if (chance < 0.5) kit.isolate(leader);
      else if (chance < 0.65) kit.pause(leader);
      else if (chance < 0.8) leader.wallOffsetMs += (random.next() - 0.5) * DAY_MS;
      kit.run(random.next() * 2000);
      kit.heal();
      kit.resume(leader);
      kit.boot(leader);
    }
    store.fault = () => null;
    store.delayMs = () => 5;
    store.listingLagMs = () => 0;
    kit.run(3000);
    writeAndBackUp(stage, store, "last");
    kit.run(500);
    stage.demand(BACKUPS_RETAINED, () => hasNoExpired(store), 0);
  },
});

const deletedBeforeUpload: Mutant = {
  id: "backup-deleted-before-upload",
  bug: "The oldest backup is deleted to make space before the upload, which then fails.",
  source: "ours: a failed upload deletes no older backup",
  caughtBy: [BACKUPS_RETAINED],
  patches: (countCall) => [
    replace<BackupRun["upload"]>(
      BackupRun.prototype,
      "upload",
      (original) =>
        async function (this: BackupRun, name, backup) {
          countCall();
          const names = await this.list(name.slice(0, name.indexOf("-", "balsa-".length)));
          for (const old of findBackups(names).slice(SETTINGS.keep - 1))
            await this.remove(old.name);
          return original.call(this, name, backup);
        },
    ),
  ],
  script: underFaults(0, 0),
};

const dailyBackupsDeleted: Mutant = {
  id: "daily-backups-deleted",
  bug: "Retention keeps only the newest backups, and not the first of each day.",
  source: "ours: the first backup of each of the last days is kept",
  caughtBy: [BACKUPS_RETAINED],
  patches: (countCall) => [
    replace<BackupPruner["prune"]>(
      BackupPruner.prototype,
      "prune",
      (original) =>
        async function (this: BackupPruner, run, expired) {
          const [name] = expired;
          if (name === undefined) return original.call(this, run, expired);
          countCall();
          const names = await run.list(name.slice(0, name.indexOf("-", "balsa-".length)));
          const older = findBackups(names).slice(SETTINGS.keep);
          return original.call(
            this,
            run,
            older.map((backup) => backup.name),
          );
        },
    ),
  ],
  script: underFaults(2, 5),
};

const uploadNeverTimesOut: Mutant = {
  id: "upload-never-times-out",
  bug: "An upload that hangs is never given up, so no further backup is taken.",
  source: "ours: every call to the target has a timeout",
  caughtBy: [BACKUP_UP_TO_DATE],
  patches: (countCall) => [replace(BackupRun.prototype, "abortIfStalled", () => countCall)],
  script: {
    setup: { nodes: 1 },
    seedsMax: 1,
    play(stage) {
      const store = startBackups(stage);
      writeAndBackUp(stage, store, "first");
      store.fault = (call) => (call === "chunk" ? "hang" : null);
      stage.write(stage.kit.leader(), "second");
      stage.kit.run(2000);
      store.fault = () => null;
      demandCurrent(stage, store, BACKUP_STALL_MS + 5000);
    },
  },
};

const listingIgnored: Mutant = {
  id: "earlier-backups-ignored",
  bug: "A leader does not see earlier backups, so copies of one state push out the older ones.",
  source: "ours: the target is the record of earlier backups",
  caughtBy: [BACKUP_NOT_REPEATED],
  patches: (countCall) => [
    replace<BackupRun["list"]>(BackupRun.prototype, "list", () => async () => {
      countCall();
      return [];
    }),
  ],
  script: {
    seedsMax: 1,
    play(stage) {
      const { kit } = stage;
      const store = startBackups(stage);
      writeAndBackUp(stage, store, "only");
      const uploads = store.uploads.length;
      kit.kill(kit.leader());
      kit.run(4000);
      stage.demand(BACKUP_NOT_REPEATED, () => store.uploads.length === uploads, 0);
    },
  },
};

const unlistedBackupCounted: Mutant = {
  id: "unlisted-backup-counted",
  bug: "Retention counts a backup that no listing shows, and deletes one that a restore can find.",
  source: "ours: SeaweedFS and rclone store a key with // under another name",
  caughtBy: [BACKUPS_RETAINED],
  patches: (countCall) => [
    replace<BackupRun["upload"]>(
      BackupRun.prototype,
      "upload",
      (original) =>
        function (this: BackupRun, name, backup) {
          countCall();
          const list = this.list.bind(this);
          this.list = async (prefix) => [...new Set([...(await list(prefix)), name])];
          return original.call(this, name, backup);
        },
    ),
  ],
  script: {
    seedsMax: 1,
    play(stage) {
      const store = startBackups(stage);
      for (const text of "ab") writeAndBackUp(stage, store, text);
      store.listingLagMs = () => 2500;
      for (const text of "cdef") writeAndBackUp(stage, store, text);
      stage.demand(BACKUPS_RETAINED, () => store.files.size === SETTINGS.keep, 10_000);
    },
  },
};

const retentionStopsAtRefusal: Mutant = {
  id: "backups-retention-stops-at-refusal",
  bug: "Retention starts with the newest surplus backup, and stops at the first refused delete.",
  source: "ours: a bucket lock refuses to delete young objects",
  caughtBy: [BACKUPS_RETAINED],
  patches: (countCall) => [
    replace<BackupPruner["prune"]>(BackupPruner.prototype, "prune", () => async (run, names) => {
      countCall();
      for (const name of names) await run.remove(name);
      return { deleted: new Set(names), failure: null };
    }),
  ],
  script: {
    seedsMax: 1,
    play(stage) {
      const store = startBackups(stage);
      for (const text of "abcdefg") {
        writeAndBackUp(stage, store, text);
        // The first backup is on hold, and the newest are locked for longer than they are kept.
        const { locked, uploads } = store;
        locked.clear();
        for (const name of [...uploads.slice(0, 1), ...uploads.slice(-4)]) locked.add(name);
      }
      stage.demand(BACKUPS_RETAINED, () => store.files.size === store.locked.size, 5000);
    },
  },
};

const retainedBySequence: Mutant = {
  id: "backups-retained-by-sequence",
  bug: "Retention goes by sequence numbers, which start again in another node's directory.",
  source: "ours: a series is ordered by revision and log index",
  caughtBy: [BACKUPS_RETAINED],
  patches: (countCall) => [
    replace<BackupRun["remove"]>(
      BackupRun.prototype,
      "remove",
      (original) =>
        async function (this: BackupRun, name) {
          countCall();
          const [lowest] = (await this.list("balsa-")).toSorted();
          return original.call(this, lowest ?? name);
        },
    ),
  ],
  script: {
    seedsMax: 1,
    play(stage) {
      const store = startBackups(stage);
      for (const text of "abcd") writeAndBackUp(stage, store, text);
      stage.kit.run(500);
      // The next leader has its own directory, into which the earlier backups are then copied.
      for (const { name } of store.backups) store.unlisted.add(name);
      stage.kit.kill(stage.kit.leader());
      writeAndBackUp(stage, store, "in another directory");
      stage.kit.run(500);
      store.unlisted.clear();
      writeAndBackUp(stage, store, "last");
      const newest = store.uploads.slice(-SETTINGS.keep).toSorted().join();
      const retained = () => [...store.files.keys()].toSorted().join();
      stage.demand(BACKUPS_RETAINED, () => retained() === newest, 1000);
    },
  },
};

/** Another cluster stores a backup whose time is `laterMs` after that of this cluster's first. */
const besideDrill = (laterMs: number): Script => ({
  seedsMax: 1,
  play(stage) {
    const { kit } = stage;
    const store = startBackups(stage);
    writeAndBackUp(stage, store, "first");
    const wallMs = (store.backups[0]?.wallMs ?? 0) + laterMs;
    const drill = nextBackup("balsa-drill-", null, { revision: 0, lastIndex: 0 }, wallMs);
    store.files.set(drill.name, new Uint8Array());
    for (const text of "abcd") writeAndBackUp(stage, store, text);
    kit.kill(kit.leader());
    writeAndBackUp(stage, store, "under another leader");
    const overlaps = () => findOverlapping(findAllBackups([...store.files.keys()]), "drill");
    stage.demand(BACKUPS_RETAINED, () => overlaps().length === 1, 0);
    store.files.delete(drill.name);
    writeAndBackUp(stage, store, "alone");
    stage.demand(BACKUPS_RETAINED, () => store.files.size === SETTINGS.keep, 1000);
  },
});

const otherClustersIgnored: Mutant = {
  id: "other-clusters-backups-ignored",
  bug: "A leader lists only its own backups, so retention deletes the evidence of an overlap.",
  source: "ours: two clusters that ran at the same time never seem to follow each other",
  caughtBy: [BACKUPS_RETAINED],
  patches: (countCall) => [
    replace<BackupRun["list"]>(
      BackupRun.prototype,
      "list",
      (original) =>
        async function (this: BackupRun, prefix) {
          countCall();
          return (await original.call(this, prefix)).filter((name) => !name.includes("drill"));
        },
    ),
  ],
  script: besideDrill(1000),
};

const otherClockIgnored: Mutant = {
  id: "other-clusters-clock-ignored",
  bug: "A leader does not overtake a backup from the future, so a drill passes for its successor.",
  source: "ours: the names show the order of clusters even if their clocks differ",
  caughtBy: [BACKUPS_RETAINED],
  patches: (countCall) => [
    replace<BackupRun["upload"]>(
      BackupRun.prototype,
      "upload",
      (original) =>
        async function (this: BackupRun, name, backup) {
          countCall();
          const [previous] = findBackups(await this.list(name.split("-", 2).join("-")));
          const time = (previous?.name ?? name).split("-")[4] ?? "";
          return original.call(this, name.split("-").with(4, time).join("-"), backup);
        },
    ),
  ],
  script: besideDrill(86_400_000),
};

const replacedValuesSummed: Mutant = {
  id: "replaced-values-summed",
  bug: "The hash in a backup's header still includes the values that were overwritten.",
  source: "ours: a backup has no history, so its hash differs from the state's",
  caughtBy: [BACKUP_UP_TO_DATE],
  patches: (countCall) => [
    replace<KeyVersions["currentHash"]>(KeyVersions.prototype, "currentHash", () => () => {
      countCall();
      return { a: 0, b: 0 };
    }),
  ],
  script: {
    seedsMax: 1,
    play(stage) {
      const store = startBackups(stage);
      for (const text of ["first", "second"]) writeAndBackUp(stage, store, text);
    },
  },
};

const followersTrustLeader: Mutant = {
  id: "backups-left-to-unmounted-leader",
  bug: "Only the leader stores backups, so a share that it has not mounted gets none.",
  source: "Balsa 0.13.0",
  caughtBy: [BACKUP_UP_TO_DATE],
  patches: (countCall) => [replace(BackupScheduler.prototype, "checkAsFollower", () => countCall)],
  script: {
    seedsMax: 1,
    play(stage) {
      const { kit } = stage;
      const store = startBackups(stage);
      writeAndBackUp(stage, store, "mounted");
      store.unmounted.add(kit.leader().id);
      for (const text of "abcd") writeAndBackUp(stage, store, text);
      store.unmounted.clear();
      writeAndBackUp(stage, store, "mounted again");
      stage.demand(BACKUPS_RETAINED, () => store.files.size === SETTINGS.keep, 1000);
    },
  },
};

export const backupMutants: readonly Mutant[] = [
  deletedBeforeUpload,
  dailyBackupsDeleted,
  uploadNeverTimesOut,
  listingIgnored,
  unlistedBackupCounted,
  retentionStopsAtRefusal,
  retainedBySequence,
  otherClustersIgnored,
  otherClockIgnored,
  replacedValuesSummed,
  followersTrustLeader,
];
