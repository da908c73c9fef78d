/** Replaces each value of valid requests with extreme ones, and sends them to a follower. */
import { expect, test } from "bun:test";
import { TEST_MS_MAX } from "../../support/timeouts";
import { EXTREME_INTEGERS, LONG_TEXTS, startFollower } from "../odd-requests";

const NUMBERS = [...EXTREME_INTEGERS, "-0", "0.5", "1e400"];
const TIMES = ["0000-01-01T00:00:00Z", "9999-12-31T23:59:59Z"];

/** Each `<value>` is replaced in turn. `NEW` is a number that no earlier request has used. */
const REQUESTS = [
  'POST /set {"key":"<a>","value":"<b>","ttl":"<1h>"}',
  "PUT /v1/kv/<a>?ttl=<1h>&keep_ttl=true&timeout=<5s> <1>",
  "PUT /v1/kv/b?lease=<7> 1",
  "GET /v1/kv/<a>?revision=<1>&timeout=<5s>",
  "GET /v1/kv?prefix=<a>&start=<a>&end=<b>&limit=<1>&revision=<1>",
  "GET /v1/history?key=<a>&before=<2>&limit=<1>",
  "GET /v1/watch?key=<a>&prefix=<b>&from=<1>",
  "GET /v1/log?limit=<1>&key=<a>",
  "DELETE /v1/kv/<a>",
  'POST /v1/txn {"if":[{"key":"<a>","version":<1>,"lease":"<7>"}],"else":[{"delete":"<a>"}]}',
  'POST /v1/txn {"if":[{"key":"a","gt":{"mod_revision":<1>}}],"else":[{"delete":"a"}]}',
  'POST /v1/txn {"if":[{"prefix":"<a>","count":<1>,"value":"<a>"}],"else":[{"delete":"a"}]}',
  'POST /v1/txn {"then":[{"set":"<a>","value":1,"lease":"<7>"},{"list":"<z>","limit":<1>}]}',
  'POST /v1/txn {"then":[{"increment":"NEW","by":<1>,"ttl":"<1h>"},{"touch":"<t>","ttl":"<1h>"}]}',
  'POST /v1/txn {"then":[{"move":"<a>","to":"<c>","limit":<1>,"strip":<0>,"lookup":"<d>"}]}',
  'POST /v1/batch {"set":"<a>","value":1,"if_revision":<0>,"ttl":"<1h>","timeout":"<5s>"}',
  'POST /v1/batch {"delete":"a","idempotency_key":"bs1-<1>-q3Jx0Zk_9aM.<0>.<1>"}',
  'POST /v1/batch {"delete":"a","idempotency_key":"<a>NEW"}',
  'POST /v1/compact {"revision":<1>}',
  'POST /v1/leases {"ttl":"<1h>"}',
  'POST /v1/leases/renew {"leases":["<7>"]}',
  "PUT /v1/leases/<7>",
  "GET /v1/leases?after=<1>&limit=<1>",
  'POST /v1/locks/<a>NEW?wait=<1s> {"ttl":"<1h>"}',
  'POST /v1/elections/<a>NEW {"lease":"<7>","value":"<a>"}',
  'PUT /v1/elections/<a> {"token":<1>,"value":"<a>"}',
  "DELETE /v1/locks/<a>?token=<1>",
  "DELETE /v1/leases/<7>",
  'PUT /v1/auth/roles/<a> {"permissions":[{"prefix":"<a>","access":"read"}]}',
  'POST /v1/auth/accounts {"name":"<a>NEW","read":["<a>"],"write":["<a>"],"roles":["<a>"]}',
  'POST /v1/auth/accounts {"name":"aNEW","expires_at":"<2999-01-01T00:00:00Z>"}',
  'POST /v1/auth/accounts {"name":"aNEW","password":"<a>"}',
  'POST /v1/cluster/members {"id":<9>,"peer_address":"<node-NEW:9080>"}',
  'PUT /v1/cluster/members/<9> {"peer_address":"<node-NEW:9080>"}',
  'POST /v1/cluster/transfer-leadership {"to":<9>}',
  "DELETE /v1/cluster/members/<9>",
];

function extremesFor(value: string): readonly string[] {
  if (/^\d+$/.test(value)) return NUMBERS;
  if (/^\d+[sh]$/.test(value)) return [...EXTREME_INTEGERS.map((ms) => `${ms}ms`), "1500.5ms"];
  return value.endsWith("Z") ? TIMES : ["", ...LONG_TEXTS];
}

test(
  "no value causes a timeout or an internal error, or stops a node",
  async () => {
    const { expectHealthy, send } = startFollower();
    await send("POST", "/v3/lease/grant", '{"ID":7,"TTL":3600}');
    let sent = 0;
    const sendParts = (parts: readonly string[]) => {
      const [method, path, body] = parts.join("").replaceAll("NEW", `${++sent}`).split(" ");
      const headers = path === "/v1/batch" ? { "content-type": "application/x-ndjson" } : {};
      return send(method, encodeURI(path), body, headers);
    };
    const invalid: string[] = [];
    for (const request of REQUESTS) {
      const parts = request.split(/[<>]/);
      const { text } = await sendParts(parts);
      if (/"status":4(00|05|15)|there is nothing at/.test(text))
        invalid.push(`${request}: ${text}`);
      for (let at = 1; at < parts.length; at += 2) {
        for (const value of extremesFor(parts[at])) await sendParts(parts.with(at, value));
      }
    }
    for (const value of [...NUMBERS, LONG_TEXTS[0]]) {
      for (const name of ["if-match", "if-none-match", "idempotency-key"]) {
        await send("PUT", "/v1/kv/a", "1", { [name]: `"${value}"` });
      }
    }
    expect(invalid).toEqual([]);
    expectHealthy();
  },
  TEST_MS_MAX,
);
