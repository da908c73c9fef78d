/** The errors of the membership routes. */
import { describe, expect, test } from "bun:test";
import {
  membershipConflict,
  noLeader,
  outcomeUnknown,
  outOfSpace,
  overloaded,
  timedOut,
} from "../../../../src/model/errors";
import { invalidRequest, testApi } from "../test-api";

const MEMBERS = "/v1/cluster/members";
const TRANSFER = "/v1/cluster/transfer-leadership";

describe("a node error during a membership change", () => {
  const failures = [
    [noLeader("2 voters needed, 1 reachable"), 503],
    [timedOut("the change is not committed yet, but may be committed later", "unknown"), 504],
    [outcomeUnknown("the leader stepped down after it had appended the change"), 504],
    [
      membershipConflict("another change, entry 7, is not committed yet: send one at a time", true),
      409,
    ],
    [overloaded("16 changes of membership are waiting"), 429],
    [outOfSpace("2 of 3 disks are full"), 507],
  ] as const;
  for (const [fault, status] of failures) {
    test(`${fault.code} results in ${status} on every route`, async () => {
      const { send, node } = testApi({ nodes: 3 });
      node.intercept = ({ kind }, proceed) =>
        ["changeMembers", "transferLeadership"].includes(kind) ? Promise.reject(fault) : proceed();
      const { detail, outcome, retryable } = fault.facts;
      const expected = { status, code: fault.code, detail, outcome, retryable };
      for (const response of [
        await send("POST", MEMBERS, { body: '{"id":4,"peer_address":"127.0.0.1:9084"}' }),
        await send("PUT", `${MEMBERS}/2`, { body: '{"learner":false}' }),
        await send("DELETE", `${MEMBERS}/2`),
        await send("POST", TRANSFER),
      ]) {
        expect(response.json()).toMatchObject(expected);
      }
    });
  }
});

describe("an invalid membership request is rejected", () => {
  const ID = "the id must be an integer from 1 to 9007199254740991";
  const nowhere = (address: string, what: string) =>
    `peer_address ${JSON.stringify(address)} ${what}`;
  const NO_ADDRESS = "is not host:port, such as 127.0.0.1:9081 or [::1]:9081";
  const PORT = "needs a port from 1 to 65535";
  const wildcard = (host: string) => `is a wildcard address: other nodes cannot connect to ${host}`;
  const addresses: readonly (readonly [address: string, what: string])[] = [
    ["", NO_ADDRESS],
    ["a b:1", NO_ADDRESS],
    [":9084", NO_ADDRESS],
    ["http://h:1", NO_ADDRESS],
    ["1.2.3.400:1", NO_ADDRESS],
    ["::1:9084", NO_ADDRESS],
    ["h:65536", NO_ADDRESS],
    ["h:0", PORT],
    ["h", NO_ADDRESS],
    ["0.0.0.0:9084", wildcard("0.0.0.0")],
    ["[::]:9084", wildcard("::")],
    ["[0:0:0:0:0:0:0:0]:9084", wildcard("0:0:0:0:0:0:0:0")],
    ["[::ffff:0.0.0.0]:9084", wildcard("::ffff:0.0.0.0")],
  ];
  for (const id of ["0", "1e0", "0x1", "+1", "%2B1", "%201", "01", "1.0", "9007199254740992"]) {
    test(`the id ${id} in a path`, async () => {
      const { send } = testApi();
      for (const method of ["GET", "DELETE"]) {
        const outcome = method === "GET" ? null : "not_applied";
        const response = await send(method, `${MEMBERS}/${id}`);
        expect(response.json()).toEqual(invalidRequest(ID, outcome));
      }
    });
  }
  for (const [address, what] of addresses) {
    test(`the address ${JSON.stringify(address)}`, async () => {
      const { send, node } = testApi();
      const added = await send("POST", MEMBERS, {
        body: JSON.stringify({ id: 4, peer_address: address }),
      });
      expect(added.json()).toEqual(invalidRequest(nowhere(address, what)));
      const moved = await send("PUT", `${MEMBERS}/2`, {
        body: JSON.stringify({ peer_address: address }),
      });
      expect(moved.json()).toEqual(invalidRequest(nowhere(address, what)));
      expect(node.seen("changeMembers")).toEqual([]);
    });
  }

  const address = '"peer_address":"127.0.0.1:9084"';
  const cases: readonly (readonly [string, string, string | undefined, string])[] = [
    ["POST", MEMBERS, `{"id":0,${address}}`, ID],
    ["POST", MEMBERS, `{"id":-1,${address}}`, ID],
    ["POST", MEMBERS, `{"id":1.5,${address}}`, ID],
    ["POST", MEMBERS, `{"id":"4",${address}}`, ID],
    ["POST", MEMBERS, `{"id":9007199254740992,${address}}`, ID],
    ["POST", MEMBERS, `{${address}}`, "id"],
    ["POST", MEMBERS, '{"id":4}', "peer_address"],
    ["POST", MEMBERS, '{"id":4,"peer_address":9084}', "peer_address"],
    ["POST", MEMBERS, `{"id":4,${address},"voter":true}`, "voter"],
    ["POST", MEMBERS, '{"id":4', "JSON"],
    ["POST", MEMBERS, "", "JSON"],
    ["POST", `${MEMBERS}?wait=maybe`, `{"id":4,${address}}`, "wait must be true or false"],
    ["POST", `${MEMBERS}?learner=`, `{"id":4,${address}}`, "learner must be true or false"],
    ["POST", `${MEMBERS}?force=true`, `{"id":4,${address}}`, "force"],
    ["POST", `${MEMBERS}?timeout=61s`, `{"id":4,${address}}`, "timeout must be from 1ms to 60s"],
    ["PUT", `${MEMBERS}/0`, '{"learner":false}', ID],
    ["PUT", `${MEMBERS}/2`, '{"learner":"no"}', "learner"],
    ["PUT", `${MEMBERS}/2`, '{"role":"voter"}', "role"],
    ["DELETE", `${MEMBERS}/x`, undefined, ID],
    ["DELETE", `${MEMBERS}/2?force=1`, undefined, "force must be true or false"],
    ["DELETE", `${MEMBERS}/2?wait=true`, undefined, "wait"],
    ["GET", `${MEMBERS}/-1`, undefined, ID],
    ["GET", `${MEMBERS}/1.5`, undefined, ID],
    ["GET", `${MEMBERS}/9007199254740992`, undefined, ID],
    ["GET", `${MEMBERS}?limit=1`, undefined, "limit"],
    ["POST", TRANSFER, '{"to":0}', ID],
    ["POST", TRANSFER, '{"id":2}', "id"],
    ["POST", TRANSFER, "2", "object"],
  ];
  for (const [method, path, body, part] of cases) {
    test(`${method} ${path} ${body ?? ""}`, async () => {
      const { send, node, internalErrors } = testApi();
      const response = await send(method, path, body === undefined ? {} : { body });
      const outcome = method === "GET" ? null : "not_applied";
      expect(response.json()).toEqual(invalidRequest(expect.stringContaining(part), outcome));
      expect(internalErrors).toEqual([]);
      expect(node.seen("changeMembers")).toEqual([]);
    });
  }

  test("a wrong method gets the list of allowed methods", async () => {
    const { send } = testApi();
    const allowed = async (method: string, path: string) => {
      const response = await send(method, path);
      return [response.status, response.headers.get("allow")];
    };
    expect(await allowed("DELETE", MEMBERS)).toEqual([405, "GET, HEAD, POST, OPTIONS"]);
    expect(await allowed("POST", `${MEMBERS}/2`)).toEqual([405, "GET, HEAD, PUT, DELETE, OPTIONS"]);
    expect(await allowed("GET", TRANSFER)).toEqual([405, "POST, OPTIONS"]);
  });
});
