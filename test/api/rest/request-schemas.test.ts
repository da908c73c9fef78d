import { expect, test } from "bun:test";
import { invalidRequest, testApi } from "./test-api";

test("no query has a default, which Elysia applies slowly", () => {
  // Elysia gives each boolean of a query a default.
  const slow = testApi().api.routes.filter(({ hooks }) =>
    Object.values(hooks.query?.properties ?? {}).some(
      (schema) => "default" in schema || schema.type === "boolean",
    ),
  );
  expect(slow.map(({ path }) => path)).toEqual([]);
});

test("a flag or a consistency must be exactly one of its words", async () => {
  const { send } = testApi();
  for (const text of ["", "1", "TRUE", "truefalse", "true%0A", "stale,stale", "xstale"]) {
    const put = await send("PUT", `/v1/kv/a?keep_ttl=${text}`, { body: "" });
    expect(put.json()).toEqual(invalidRequest("keep_ttl must be true or false"));
    const get = await send("GET", `/get/a?consistency=${text}`);
    expect(get.json()).toMatchObject({ detail: "consistency must be linearizable or stale" });
  }
});
