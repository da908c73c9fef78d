/** A snapshot download pins memory, so the number and the idle time of downloads are limited. */
import { expect, spyOn, test } from "bun:test";
import { ETCD_SNAPSHOT_STALL_MS, ETCD_SNAPSHOTS_MAX } from "../../../../src/model/limits";
import { complete, contextOf, testEtcd } from "../test-calls";

async function startDownloads() {
  const { calls, put, service } = testEtcd();
  await put("a", "x".repeat(300_000));
  const timers = spyOn(service.clock, "setTimeout");
  /** Reads the first message only. */
  const start = async () => {
    async function* requests() {
      yield complete("SnapshotRequest", {});
    }
    const client = new AbortController();
    const context = { ...contextOf(client.signal), abort: (status) => client.abort(status) };
    const call = calls["/etcdserverpb.Maintenance/Snapshot"];
    const stream = call?.(requests(), context) as AsyncGenerator;
    await stream.next();
    return { client, stream };
  };
  const open = await Promise.all(Array.from({ length: ETCD_SNAPSHOTS_MAX }, start));
  const isRefused = () =>
    start().then(
      (download) => !open.push(download),
      (error) => error.message === "etcdserver: too many requests",
    );
  const stop = () => {
    for (const { client } of open) client.abort();
  };
  return { isRefused, open, timers, [Symbol.dispose]: stop };
}

test("refuses further downloads until one is complete or canceled", async () => {
  using downloads = await startDownloads();
  const { isRefused, open } = downloads;
  expect(await isRefused()).toBeTrue();
  await Array.fromAsync(open[0]?.stream ?? []);
  expect([await isRefused(), await isRefused()]).toEqual([false, true]);
  open[1]?.client.abort();
  expect([await isRefused(), await isRefused()]).toEqual([false, true]);
  // The canceled download sends nothing more, and does not free a second slot.
  expect(await Array.fromAsync(open[1]?.stream ?? [])).toEqual([]);
  expect(await isRefused()).toBeTrue();
});

test("aborts a download whose client has stopped reading", async () => {
  using downloads = await startDownloads();
  const { isRefused, open, timers } = downloads;
  timers.mock.calls.find(([, delayMs]) => delayMs === ETCD_SNAPSHOT_STALL_MS)?.[0]();
  expect(open.flatMap(({ client }) => client.signal.reason?.message ?? [])).toEqual([
    "etcdserver: request timed out",
  ]);
  expect(await isRefused()).toBeFalse();
});
