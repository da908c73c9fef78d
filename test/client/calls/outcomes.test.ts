/** A retried write is applied at most once, and its reported outcome covers all attempts. */
import { describe, expect, test } from "bun:test";
import { A, B, C, createClientFor, noLeader } from "../three-endpoints";

describe("exactly once", () => {
  test("a write is retried with the same idempotency key after a lost response", async () => {
    const { client, network, node } = createClientFor(A, B);
    network.script(A, "answer lost");
    expect(await network.settle(client.set("name", 1))).toMatchObject({ revision: 1 });
    expect(network.keysSent).toEqual(["key-1", "key-1"]);
    expect(node.items.get("name")).toMatchObject({ version: 1 });
    network.script(A, "up");
    network.script(B, "answer lost");
    expect(await network.settle(client.delete("name"))).toMatchObject({ deleted: true });
    expect(network.keysSent.slice(2)).toEqual(["key-2", "key-2"]);
  });

  test("a retried conditional write does not conflict with its own first attempt", async () => {
    const { client, network } = createClientFor(A, B);
    network.script(A, "answer lost");
    expect(await network.settle(client.set("name", 1, { ifRevision: 0 }))).toMatchObject({
      revision: 1,
    });
  });

  test("a rejection after a lost response reports an unknown outcome", async () => {
    const { client, network } = createClientFor(A, B);
    network.script(A, "answer lost", "refused");
    network.script(B, noLeader);
    const late = network.settle(client.set("name", 1));
    await expect(late).rejects.toMatchObject({
      code: "outcome_unknown",
      message: "it is no_leader; an earlier attempt may have been applied",
      facts: { outcome: "unknown", retryable: false, idempotencyKey: "key-1", endpoint: B },
    });
  });

  test("a cached result is final for all attempts", async () => {
    const { client, network } = createClientFor(A, B);
    network.script(A, "request lost");
    await network.settle(client.set("name", 0, { idempotencyKey: "before" }));
    network.script(B, "request lost", "up");
    network.script(A, "up");
    const late = network.settle(client.set("name", 1, { ifRevision: 0 }));
    await expect(late).rejects.toMatchObject({
      code: "precondition_failed",
      facts: { outcome: "not_applied", currentRevision: 1 },
    });
  });

  test("a write that no node accepted reports not_applied", async () => {
    const { client, network } = createClientFor(A, B);
    network.script(A, "refused");
    network.script(B, noLeader);
    await expect(network.settle(client.set("name", 1))).rejects.toMatchObject({
      code: "no_leader",
      facts: { outcome: "not_applied", retryable: true },
    });
  });

  test("reusing the idempotency key resolves an unknown outcome", async () => {
    const { client, network, node } = createClientFor(A);
    network.script(A, "answer lost", "refused");
    const error = await network.settle(client.set("name", 1).catch((thrown: unknown) => thrown));
    expect(error).toMatchObject({ facts: { outcome: "unknown", idempotencyKey: "key-1" } });
    network.script(A, "up");
    await network.settle(client.set("name", 1, { idempotencyKey: "key-1" }));
    expect(node.items.get("name")).toMatchObject({ version: 1 });
  });
});

describe("cluster changes are applied at most once", () => {
  test("retries only if the change was certainly not applied", async () => {
    const { contactedNodes, client, network } = createClientFor(A, B, C);
    network.script(A, "refused");
    network.script(B, "up", noLeader);
    await network.settle(client.members.add(9, "127.0.0.1:9099"));
    // A probe precedes each try.
    expect(contactedNodes()).toEqual([A, B, B, C, C]);
  });

  test("reports a lost response instead of retrying", async () => {
    const { contactedNodes, client, network } = createClientFor(A, B);
    network.script(A, "up", "answer lost");
    await expect(network.settle(client.members.remove(1))).rejects.toMatchObject({
      code: "no_answer",
      facts: { outcome: "unknown", retryable: false },
    });
    expect(contactedNodes()).toEqual([A, A]);
  });
});

describe("the caller's signal", () => {
  const abortSoon = () => {
    const aborter = new AbortController();
    setImmediate(() => aborter.abort());
    return aborter.signal;
  };

  test("aborts an in-flight write with an unknown outcome", async () => {
    const { client, network } = createClientFor(A, B);
    network.script(A, "frozen");
    await expect(client.set("name", 1, { signal: abortSoon() })).rejects.toMatchObject({
      code: "aborted",
      facts: { outcome: "unknown", retryable: false },
    });
    await expect(client.get("name", { signal: abortSoon() })).rejects.toMatchObject({
      code: "aborted",
      facts: { outcome: null },
    });
  });

  test("aborts a backoff and reports the outcome of earlier attempts", async () => {
    const { client, network } = createClientFor(A);
    network.script(A, "refused");
    await expect(client.set("name", 1, { signal: abortSoon() })).rejects.toMatchObject({
      code: "aborted",
      facts: { outcome: "not_applied" },
    });
    network.script(A, "answer lost");
    await expect(client.set("name", 1, { signal: abortSoon() })).rejects.toMatchObject({
      code: "aborted",
      facts: { outcome: "unknown" },
    });
  });

  test("prevents sending if it is already aborted", async () => {
    const { client, network } = createClientFor(A);
    await expect(client.set("name", 1, { signal: AbortSignal.abort() })).rejects.toMatchObject({
      code: "aborted",
      facts: { outcome: "not_applied" },
    });
    expect(network.requests).toEqual([]);
  });
});
