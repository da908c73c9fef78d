/** The checker waives only what the manual excludes, and only what a fault explains. */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { readOnlyDisk } from "../checker/actions/read-only-disk";
import { EXEMPTIONS } from "../checker/exemptions";
import { playScript, type Stage } from "../checker/mutants/script";

const ROOT = join(import.meta.dir, "../..");
const read = (path: string) => readFileSync(join(ROOT, path), "utf8");
const play = (story: (stage: Stage) => void) => playScript({ seedsMax: 1, play: story }, "1", {});

test("each exemption names a documented limit of the guarantees", () => {
  const [, section = ""] = read("docs/learn/guarantees.md").split("## What is not guaranteed");
  const limits = section + read("docs/reference/edge-cases.md");
  const items = [...limits.matchAll(/^- \*\*(.+?)\.\*\*/gm)].map(([, title]) => title);
  for (const item of Object.values(EXEMPTIONS)) expect(items).toContain(item);
});

test("the checker uses each exemption", () => {
  const source = [...new Bun.Glob("test/checker/**/*.ts").scanSync(ROOT)].map(read).join("");
  const used = [...source.matchAll(/\.applies\(\s*"(\w+)"/g)].map(([, name]) => name);
  expect(new Set(used)).toEqual(new Set(Object.keys(EXEMPTIONS)));
});

test("a fault allows only its own errors, on its node, while it lasts", () =>
  play(({ kit, run }) => {
    const { exemptions } = run;
    const node = kit.node(1);
    readOnlyDisk.perform(run, { node: 1, ms: 100 }, 0);
    expect(exemptions.mayStop(node, "write_failed")).toBe(true);
    expect(exemptions.mayStop(node, "log_corrupted")).toBe(false);
    expect(exemptions.mayStop(kit.node(2), "write_failed")).toBe(false);
    kit.run(200);
    expect(exemptions.mayStop(node, "write_failed")).toBe(false);
    exemptions.allowStop(node, "failedSync");
    expect(exemptions.mayStop(node, "fsync_failed")).toBe(true);
    kit.kill(node);
    kit.boot(node);
    expect(exemptions.mayStop(node, "fsync_failed")).toBe(false);
  }));

test("corrupt memory on a full disk explains only a start that cannot complete the marker", () =>
  play(({ kit, run }) => {
    kit.set("key", "1").wait();
    const node = kit.node(1);
    const { log, snapshots } = node.running;
    run.wrongCopies.add(node);
    node.disk.capacityBytes = 0;
    expect(run.exemptions.mayStop(node, "disk_full")).toBe(false);
    node.process.run(() => snapshots.markCorrupt({ upTo: log.lastIndex, reason: "a test" }));
    expect(run.exemptions.mayStop(node, "write_failed")).toBe(false);
    expect(run.exemptions.mayStop(node, "disk_full")).toBe(true);
    node.disk.capacityBytes = Number.POSITIVE_INFINITY;
    expect(run.exemptions.mayStop(node, "disk_full")).toBe(false);
  }));

test("a lost tail excuses neither later entries, nor a lost vote, nor a stop", () =>
  play(({ kit, run }) => {
    kit.set("key", "1").wait();
    const node = kit.leader();
    const { lastIndex } = node.witness;
    run.allowForgetting(node, "tail");
    expect(run.mayForget(node, lastIndex)).toBe(true);
    expect(run.mayForget(node, lastIndex + 1)).toBe(false);
    expect(run.mayForgetVotes(node)).toBe(false);
    expect(run.exemptions.mayStop(node, "log_corrupted")).toBe(false);
  }));
