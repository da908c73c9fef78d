/** Flags that are risky, or differ between members. */
import { expect, test } from "bun:test";
import type { BackupSchedule } from "../../../src/actors/backups/backup-schedule";
import { FlagCheck, type FlagCheckOptions } from "../../../src/actors/enrollment/flag-check";
import type { Hello } from "../../../src/model/messages";
import { BackupDirectory } from "../../../src/platform/backup-directory";
import { helloOf } from "../../codec/hello-fixture";
import { votersUpTo } from "../../machines/raft/raft-fixtures";

const schedule = (changes: Partial<BackupSchedule> = {}): BackupSchedule => ({
  ...{ target: new BackupDirectory("/backups"), intervalMs: 1000, keep: 24, writer: "w" },
  keepDays: 14,
  ...changes,
});

function started(changes: Partial<FlagCheckOptions> = {}) {
  const logged: string[] = [];
  const check = new FlagCheck({
    apiAddress: "node-1:8080",
    backups: schedule(),
    clusterToken: "balsa",
    raft: { configuration: votersUpTo(3) },
    logger: (_, line) => logged.push(line),
    listedNodes: ["1"],
    prioritizedNodes: [],
    view: { isHealthy: () => true },
    ...changes,
  });
  check.start();
  return { check, logged };
}

const helloWith = (changes: Partial<FlagCheckOptions>, id = 2): Hello =>
  helloOf(id, { apiAddress: "other:8080", sharedFlags: started(changes).check.sharedFlags });

test.each<[string, Partial<FlagCheckOptions>]>([
  ["cluster-token", { clusterToken: "other" }],
  ["backup-to", { backups: schedule({ target: new BackupDirectory("/bakcups") }) }],
  ["backup-every", { backups: schedule({ intervalMs: 2000 }) }],
  ["backup-keep", { backups: schedule({ keep: 1 }) }],
  ["backup-keep", { backups: schedule({ keepDays: 0 }) }],
  ["backup-keep", { backups: schedule({ keep: 1, keepDays: 0 }) }],
])("reports another --%s until it is corrected, and logs it once", (flag, changes) => {
  const { check, logged } = started();
  check.onPeerHello(helloWith(changes));
  check.onPeerHello(helloWith(changes));
  expect(logged).toEqual([expect.stringContaining(`node 2 has another --${flag} than`)]);
  expect(check.problems()).toEqual(logged);
  check.onPeerHello(helloWith({}));
  expect(check.problems()).toEqual([]);
});

test("accepts a peer that does not share its daily retention", () => {
  const { check } = started();
  const sharedFlags = check.sharedFlags.filter(({ flag }) => flag !== "backup-keep-days");
  check.onPeerHello({ ...helloWith({}), sharedFlags });
  expect([sharedFlags.length, check.problems()]).toEqual([4, []]);
});

test("ignores flags that a peer lacks, earlier releases, non-members and absent members", () => {
  const { check } = started({ view: { isHealthy: (id) => id !== 3 } });
  check.onPeerHello(helloWith({ clusterToken: "other" }, 3));
  check.onPeerHello(helloWith({ clusterToken: "other" }, 4));
  for (const hello of [helloWith({ backups: null, clusterToken: null }), helloOf(2)]) {
    check.onPeerHello(hello);
    expect(check.problems()).toEqual([]);
  }
});

test.each([
  ["10.0.0.1:8080", "10.0.0.2:9080", 1],
  ["127.0.0.1:8080", "127.0.0.1:9082", 1],
  ["127.0.0.1:8080", "10.0.0.2:9080", 0],
  ["0.0.0.0:8080", "10.0.0.2:9080", 0],
  ["127.0.0.1:0", "127.0.0.1:9082", 0],
])("sharing %s with the peer at %s gives %d problems", (apiAddress, configuredAddress, count) => {
  const { check } = started({ apiAddress });
  check.onPeerHello(helloOf(2, { apiAddress, configuredAddress }));
  expect(check.problems()).toHaveLength(count);
});

test("reports a node in --leader-priority until it is a member", () => {
  const raft = { configuration: votersUpTo(3) };
  const { check, logged } = started({ raft, prioritizedNodes: ["1", "3", "4"] });
  expect(logged).toEqual(["--leader-priority lists 4, which is none of 1, 2, 3"]);
  expect(check.problems()).toEqual(logged);
  raft.configuration = votersUpTo(4);
  expect(check.problems()).toEqual([]);
});

test("knows a named node by its name in --peers, and not by its ID", () => {
  const { voters, ...rest } = votersUpTo(1);
  const raft = { configuration: { ...rest, voters: [{ ...voters[0], name: "a" }] } };
  const { logged } = started({ raft, listedNodes: ["a", "b"], prioritizedNodes: ["b", "1"] });
  expect(logged).toEqual(["--leader-priority lists 1, which is none of a, b"]);
});

test("reports backups inside the data directory", () => {
  const { check, logged } = started({ backups: schedule({ isInDataDirectory: true }) });
  expect(logged).toEqual([expect.stringContaining("inside the data directory")]);
  expect(check.problems()).toEqual(logged);
});
