/** Every call uses its arguments as they were when it was made. */

import { expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { KeyvBalsa } from "../../../src/client/drivers/keyv";
import { FakeNetwork } from "../fake-network";
import { A, CLASSES, Loan } from "./copies-setup";

test("every class that checks options is tested", async () => {
  const untested = [];
  for (const file of new Bun.Glob("**/*.ts").scanSync(`${import.meta.dir}/../../../src/client`)) {
    const text = await Bun.file(`${import.meta.dir}/../../../src/client/${file}`).text();
    if (!/\.checkedOptions\(/.test(text)) continue;
    for (const [, name] of text.matchAll(/^export class (\w+)/gm)) {
      if (!(name in CLASSES)) untested.push(name);
    }
  }
  expect(untested).toEqual([]);
});

test("createClient copies its options", async () => {
  const network = new FakeNetwork();
  const { requests, surroundings } = network;
  const loan = new Loan();
  const options = loan.lend({ endpoints: [A], token: "secret", onEvent: () => {} }, "options");
  const client = createClient(Object.assign(options, { surroundings }));
  loan.change();
  await network.settle(client.lock("job", () => {}, { token: "secret" }));
  expect([loan.lateReads, requests[0]]).toEqual([[], expect.stringContaining(A)]);
});

test("inherited members that a call does not support are ignored", async () => {
  const network = new FakeNetwork();
  class Settings {
    get prefix() {
      return "app/";
    }
    get value() {
      throw new Error("it is not loaded");
    }
  }
  const { surroundings } = network;
  const client = createClient(Object.assign(new Settings(), { endpoints: [A], surroundings }));
  await network.settle(client.set("k", 1));
  expect(await network.settle(client.delete("k", new Settings()))).toMatchObject({ deleted: true });
});

test("an inherited endpoints option that is undefined does not select the local cluster", () => {
  expect(() => createClient(Object.create({ endpoints: undefined }))).toThrow("not undefined");
});

test("an AbortController as the options also aborts a call that has waited", async () => {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  const controller = new AbortController();
  network.script(A, "up", "frozen");
  void client.set("k", 1);
  network.passes(500).then(() => controller.abort());
  await expect(network.settle(client.get("k", controller))).rejects.toMatchObject({
    code: "aborted",
  });
});

test("a failed getMany of Keyv returns one miss for each key that it was given", async () => {
  const network = new FakeNetwork();
  const client = createClient({ endpoints: [A], surroundings: network.surroundings });
  network.script(A, "refused");
  const keys = ["ns:a", "ns:b"];
  const misses = Object.assign(new KeyvBalsa({ client }), { namespace: "ns" }).getMany(keys);
  keys.length = 0;
  expect(await network.settle(misses)).toEqual([undefined, undefined]);
});
