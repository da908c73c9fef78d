/** The slow cases of `usage.test.ts`. */
import { describe, expect, test } from "bun:test";
import { timedOut } from "../../../../src/model/errors";
import { healthyDiagnostics, stubMonitor } from "../../../observe/static-diagnostics";
import { testApi } from "../test-api";

const text = (kilobytes: number) => "x".repeat(kilobytes * 1000);

describe("what holds a nearly full quota", () => {
  const options = { limits: { quotaBytes: 100_000 } };

  /** The monitor of a test API has fixed diagnostics, so it is given the node's quota. */
  function showQuota({ monitor, node }): void {
    const { status } = node.handle;
    const diagnostics = () => healthyDiagnostics({ quota: status.storageUsage().quota });
    monitor.why = () => stubMonitor({ diagnostics }).monitor.why();
  }

  test("`why` responds if the scan fails or does not finish", async () => {
    const api = testApi(options);
    const { node, send } = api;
    showQuota(api);
    await node.put([["a/1", text(85)]]);
    node.on("usage", () => Promise.reject(timedOut("busy", null)));
    expect((await send("GET", "/v1/why")).status).toBe(200);
    node.on("usage", ({ skipsKeys }, proceed) => (skipsKeys ? proceed() : new Promise(() => {})));
    const { summary } = (await send("GET", "/v1/why")).json();
    expect(summary).toEndWith("; keys hold 83.1 KiB; balsa usage shows more");
  });
});
