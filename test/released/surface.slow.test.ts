/**
 * Nothing that the last release documented is gone, and nothing new is demanded of its programs.
 * `scripts/record-release.ts` wrote `surface.txt` from that release's code: never edit it.
 */
import { describe, expect, test } from "bun:test";
import { Command } from "commander";
import { commandFacts, declaredFacts } from "../../scripts/released/declared-facts";
import { documentedFacts, findBreaks } from "../../scripts/released/facts";
import { openApiFacts, schemaFacts } from "../../scripts/released/schema-facts";
import { metricFacts, servedFacts } from "../../scripts/released/served-facts";
import { projectRoot } from "../architecture/source";
import surface from "./surface.txt" with { type: "text" };

const released = surface.trim().split("\n");

test("the surface of the last release is intact", async () => {
  const current = [...(await declaredFacts(projectRoot)), ...(await servedFacts(projectRoot))];
  expect(findBreaks(released, current)).toEqual([]);
});

test.each([
  "route GET /v1/kv/{key}",
  "route GET /v1/kv query prefix",
  "route POST /set header Idempotency-Key",
  "route POST /set body json .value",
  "route GET /v1/kv 200 json .items[].mod_revision is always present",
  'schema Problem .outcome has the value "unknown"',
  "header x-balsa-staleness-ms of GET /v1/kv/key?consistency=stale",
  "header access-control-allow-headers of OPTIONS /v1/kv/key lists last-event-id",
  "error no_leader",
  "error data_locked at startup",
  "error fsync_failed is fatal",
  "command balsa serve --quota-bytes takes a value",
  "command balsa members add",
  "command balsa get --stale",
  "command balsa put",
  "variable BALSA_ENDPOINTS",
  "flag --data reads BALSA_DATA",
  "exit 3 follows key_not_found with the outcome not_applied",
  "exit EXIT_STARTUP 2",
  "metric balsa_backup_age_seconds is a gauge",
  "metric balsa_peer_lag_entries has the label peer",
  "etcd metric grpc_server_handled_total has the label grpc_code",
  "etcd /etcdserverpb.KV/Txn has the route /v3/kv/txn",
  "chart .backup.keep accepts integer",
])("reports the loss of %s", (fact) => {
  const without = released.filter((other) => other !== fact);
  expect(findBreaks(released, without)).toEqual([`gone: ${fact}`]);
});

test("only the fields that the manual shows are recorded, with their demands", () => {
  const shown = ["route GET /a .key", "route GET /a .key ! requires unnamed", "etcd Field is 1"];
  const facts = [...shown, "route GET /a .hidden", "route GET /a .hidden.key"];
  expect(documentedFacts(facts, "The route `GET /a` returns `key`.")).toEqual(shown);
});

/** Tests the facts of `text` against those of its edited versions. */
function testEdits(
  text: string,
  factsOf: (text: string) => string[],
  edits: readonly (readonly [name: string, breaks: boolean, before: string, after: string])[],
): void {
  test.each(edits)("%s: breaks is %p", (_, breaks, before, after) => {
    expect(text).toContain(before);
    const found = findBreaks(factsOf(text), factsOf(text.replace(before, after)));
    expect(found.length > 0).toBe(breaks);
  });
}

describe("a route", () => {
  const OPERATION = `
    operationId: put
    parameters: [{ name: ttl, in: query, required: false, schema: { type: string } }]
    requestBody:
      required: false
      content:
        application/json:
          schema:
            required: [key]
            properties: { key: { type: string }, mode: { enum: [a, b] } }
    responses:
      "200":
        content:
          application/json:
            schema:
              required: [index]
              properties: { index: { type: integer }, term: { type: number } }`;
  const factsOf = (text: string) =>
    openApiFacts({
      paths: { "/": { put: Object(Bun.YAML.parse(text)) } },
      components: { schemas: {} },
    });
  testEdits(OPERATION, factsOf, [
    ["a renamed operation", true, "put", "set"],
    ["a renamed parameter", true, "name: ttl", "name: expiry"],
    ["a required parameter", true, "required: false,", "required: true,"],
    ["a required body", true, "required: false\n", "required: true\n"],
    ["a required field", true, "[key]", "[key, mode]"],
    ["a new required field", true, "[key]", "[key, added]"],
    ["a removed value", true, "[a, b]", "[a]"],
    ["a removed response field", true, ", term: { type: number }", ""],
    ["a response field that may be absent", true, "[index]", "[]"],
    ["a response field that may be null", true, "type: integer", 'type: [integer, "null"]'],
    ["a field that is no longer required", false, "[key]", "[]"],
    ["a new optional object with a required field", false, "mode:", "o: { required: [x] }, mode:"],
    ["a new response field", false, "term:", "added: { type: string }, term:"],
  ]);
});

describe("a command", () => {
  const factsOf = (text: string) => {
    const [name, argument, option, kind] = text.split(", ");
    const command = new Command(name).argument(argument);
    command[kind === "mandatory" ? "requiredOption" : "option"](option);
    return commandFacts(command, "command");
  };
  testEdits("get, [key], -s --stale, optional", factsOf, [
    ["a renamed command", true, "get", "read"],
    ["a required argument", true, "[key]", "<key>"],
    ["a removed short option", true, "-s ", ""],
    ["a switch that needs a value", true, "--stale", "--stale <age>"],
    ["a mandatory option", true, "optional", "mandatory"],
    ["an argument that may repeat", false, "[key]", "[keys...]"],
  ]);
});

describe("a metric", () => {
  testEdits('# TYPE lag gauge\nlag{peer="1"} 0\n', (text) => metricFacts("metric", text), [
    ["another type", true, "gauge", "counter"],
    ["a renamed label", true, "peer", "node"],
    ["a new label", false, '"1"', '"1",zone="a"'],
  ]);
});

describe("a chart value", () => {
  const factsOf = (text: string) => schemaFacts("chart ", JSON.parse(text), "input");
  testEdits('{"properties":{"tag":{"type":["string","integer"]}}}', factsOf, [
    ["a narrower type", true, ',"integer"', ""],
    ["a required value", true, "{", '{"required":["tag"],'],
  ]);
});
