import { describe, expect, test } from "bun:test";
import { TXN_BYTES_MAX } from "../../../../src/model/limits";
import { invalidRequest, testApi } from "../test-api";

describe("conditional headers", () => {
  const writes = [
    ["PUT", "/v1/kv/k", { body: "new" }],
    ["DELETE", "/v1/kv/k", {}],
    ["POST", "/set", { body: '{"key":"k","value":"new"}' }],
  ] as const;
  for (const [method, path, requestInit] of writes) {
    test(`${method} with If-Match requires that revision`, async () => {
      const { send } = testApi();
      await send("PUT", "/v1/kv/other", { body: "" });
      await send("PUT", "/v1/kv/k", { body: "old" });
      const miss = await send(method, path, { ...requestInit, headers: { "If-Match": '"1"' } });
      expect(miss.json()).toEqual(preconditionFailed(2));
      const hit = await send(method, path, { ...requestInit, headers: { "If-Match": '"2"' } });
      expect(hit.status).toBe(200);
    });
    test(`${method} with If-None-Match requires an absent key`, async () => {
      const { send, node } = testApi();
      const headers = { "If-None-Match": "*" };
      expect((await send(method, path, { ...requestInit, headers })).status).toBe(200);
      await send("PUT", "/v1/kv/k", { body: "there" });
      const { modRevision = 0 } = node.items.get("k") ?? {};
      const miss = await send(method, path, { ...requestInit, headers });
      expect(miss.json()).toEqual(preconditionFailed(modRevision));
    });
  }
  const preconditionFailed = (current: number) => ({
    type: "urn:balsa:problem:precondition_failed",
    title: "The condition does not hold",
    status: 412,
    detail:
      "the condition does not hold: the key is " +
      (current === 0 ? "absent" : `at revision ${current}`),
    code: "precondition_failed",
    retryable: false,
    outcome: "not_applied",
    current_revision: current,
  });

  test("an absent key is reported as revision 0", async () => {
    const { send } = testApi();
    const response = await send("DELETE", "/v1/kv/k", { headers: { "If-Match": '"7"' } });
    expect(response.json()).toEqual(preconditionFailed(0));
  });

  const held: readonly (readonly [header: string, tags: string, isHeld: boolean])[] = [
    ["If-Match", "*", true],
    ["If-Match", '"7", "2"', true],
    ["If-Match", '"2","2"', true],
    ["If-Match", ', "7",, "2",', true],
    ["If-Match", '"1", "3"', false],
    ["If-None-Match", '"2"', false],
    ["If-None-Match", '"1", W/"2"', false],
    ["If-None-Match", '"1", "3"', true],
  ];
  for (const [header, tags, isHeld] of held) {
    for (const [method, path, requestInit] of writes) {
      const title = `${method} with ${header}: ${tags} ${isHeld ? "changes" : "leaves"} revision 2`;
      test(title, async () => {
        const { send, node } = testApi();
        await send("PUT", "/v1/kv/other", { body: "" });
        await send("PUT", "/v1/kv/k", { body: "old" });
        const headers = { [header]: tags, "Idempotency-Key": "once" };
        const response = await send(method, path, { ...requestInit, headers });
        if (isHeld) {
          const deleted = method === "DELETE" ? { deleted: true } : {};
          expect(response.json()).toEqual({
            key: "k",
            ...deleted,
            revision: 3,
            ...node.position(3),
          });
          expect(node.items.get("k")?.modRevision).toBe(method === "DELETE" ? undefined : 3);
        } else {
          expect(response.json()).toEqual(preconditionFailed(2));
          expect(node.items.get("k")?.modRevision).toBe(2);
        }
        expect((await send(method, path, { ...requestInit, headers })).text).toBe(response.text);
      });
    }
  }
  test("a revision listed twice in If-Match creates only one version", async () => {
    const { send, node } = testApi();
    await send("PUT", "/v1/kv/k", { body: "old" });
    await send("PUT", "/v1/kv/k", { body: "new", headers: { "If-Match": '"1", "7", "1"' } });
    expect(node.items.get("k")).toMatchObject({ modRevision: 2, version: 2 });
  });
  const tagsFrom = (first: number, count: number) =>
    Array.from({ length: count }, (_, at) => `"${first + at}"`).join();
  test.each([18, 128])("a large value with %d tags is stored once", async (count) => {
    const { send, node } = testApi({ nodes: 3 });
    await send("PUT", "/v1/kv/k", { body: "old" });
    const body = "x".repeat(1_000_000);
    const put = (first: number) => {
      const headers = { "If-Match": tagsFrom(first, count), "Idempotency-Key": `from ${first}` };
      return send("PUT", "/v1/kv/k", { body, headers });
    };
    expect((await put(2)).json()).toEqual(preconditionFailed(1));
    const written = await put(1);
    expect(written.json()).toMatchObject({ key: "k", revision: 2 });
    expect((await put(1)).text).toBe(written.text);
    expect((await put(2)).json()).toEqual(preconditionFailed(1));
    expect(node.items.get("k")).toMatchObject({ version: 2, modRevision: 2 });
    expect(
      (await send("GET", "/v1/kv/k", { headers: { Accept: "application/octet-stream" } })).text ===
        body,
    ).toBe(true);
    expect(Math.max(...node.entries.map(({ record }) => record.length))).toBeLessThan(1_002_000);
  });
  test("a delete of a long key with many tags needs one of them to match", async () => {
    const { send } = testApi();
    const path = `/v1/kv/${"k".repeat(1000)}`;
    const remove = async (first: number) =>
      (await send("DELETE", path, { headers: { "If-Match": tagsFrom(first, 128) } })).json();
    expect(await remove(1)).toEqual(preconditionFailed(0));
    await send("PUT", path, { body: "old" });
    expect(await remove(2)).toEqual(preconditionFailed(1));
    expect(await remove(1)).toMatchObject({ deleted: true, revision: 2 });
  });
  test.each([
    [1, 300_000],
    [2, 300_000],
    [128, 10_000],
  ])("a long key counts once for each of %d tags", async (count, keyBytes) => {
    const { send } = testApi();
    const key = "k".repeat(keyBytes);
    const set = (valueBytes: number) =>
      send("POST", "/set", {
        body: JSON.stringify({ key, value: "v".repeat(valueBytes) }),
        headers: { "If-Match": tagsFrom(1, count) },
      });
    const free = TXN_BYTES_MAX - (count + 1) * key.length;
    expect((await set(free)).json()).toEqual(preconditionFailed(0));
    expect((await set(free + 1)).json()).toMatchObject({ code: "too_large", limit: TXN_BYTES_MAX });
  });
  test("for an absent key, If-Match: * fails and tags in If-None-Match succeed", async () => {
    const { send } = testApi();
    const any = await send("PUT", "/v1/kv/k", { body: "x", headers: { "If-Match": "*" } });
    expect(any.json()).toEqual(preconditionFailed(0));
    const none = { headers: { "If-None-Match": '"7"' } };
    expect((await send("DELETE", "/v1/kv/k", none)).json()).toMatchObject({ deleted: false });
    expect((await send("PUT", "/v1/kv/k", { body: "x", ...none })).status).toBe(200);
  });
  const FORM = ": a key's mod_revision in double quotes, as in the ETag of GET /v1/kv/{key}";
  const MATCH = `If-Match must be * or 1 to 128 tags such as "42", none of them weak${FORM}`;
  const NONE = `If-None-Match must be * or 1 to 128 tags such as "42"${FORM}`;
  const refused: readonly (readonly [headers: Record<string, string>, detail: string])[] = [
    ...[
      "7",
      '"0"',
      '"07"',
      '"-1"',
      'W/"7"',
      '"7" "8"',
      '"7", *',
      '"9007199254740992"',
      '""',
      "",
    ].map((tag) => [{ "If-Match": tag }, MATCH] as const),
    [{ "If-Match": Array(129).fill('"7"').join() }, MATCH],
    [{ "If-None-Match": "7" }, NONE],
    [{ "If-None-Match": "" }, NONE],
    [
      { "If-Match": '"7"', "If-None-Match": "*" },
      "send either If-Match or If-None-Match, not both",
    ],
  ];
  for (const [headers, detail] of refused) {
    test(`${JSON.stringify(headers)} is refused`, async () => {
      const { send, node } = testApi();
      const response = await send("PUT", "/v1/kv/k", { body: "x", headers });
      expect(response.json()).toEqual(invalidRequest(detail));
      expect(node.entries).toEqual([]);
    });
  }
});
