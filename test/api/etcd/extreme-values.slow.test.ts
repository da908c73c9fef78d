/** Sends extreme integers and overlong text in each field of etcd's calls to a follower. */
import { expect, test } from "bun:test";
import { METHODS } from "../../../src/api/etcd/protocol/methods";
import { MESSAGES } from "../../../src/api/etcd/protocol/tables";
import { TEST_MS_MAX } from "../../support/timeouts";
import { EXTREME_INTEGERS, LONG_TEXTS, startFollower } from "../odd-requests";

const COMPARE_TARGETS = { create_revision: "CREATE", mod_revision: "MOD", lease: "LEASE" };
let names = 0;

/** The other fields that a message needs for `field` to reach the log. */
function contextOf(type: string, field: string): object {
  // Unique names keep locks free.
  const name = btoa(`k/${names++}`);
  const writes = [{ request_put: { key: name } }];
  if (type === "TxnRequest") return { success: writes, failure: writes };
  if (type === "Compare") return { key: name, target: COMPARE_TARGETS[field] };
  if (type === "MemberUpdateRequest") return { ID: "1", peerURLs: ["http://node-9:9080"] };
  return { key: name, name };
}

/** Yields one message for each field and extreme value. */
function* withExtremes(type: string, depth: number): Generator<object | string> {
  if (type.endsWith("int64")) yield* EXTREME_INTEGERS;
  if (type === "string") yield* LONG_TEXTS;
  if (type === "bytes") yield btoa("\xff".repeat(5000));
  if (depth === 0) return;
  for (const [field, [, declared]] of Object.entries<[number, string]>(MESSAGES[type] ?? {})) {
    const element = declared.replace("repeated ", "");
    for (const value of withExtremes(element, depth - 1)) {
      yield { ...contextOf(type, field), [field]: element === declared ? value : [value] };
    }
  }
}

test(
  "no value causes a timeout or an internal error, or stops a node",
  async () => {
    const { expectHealthy, send } = startFollower();
    for (const { kind, request, routes } of Object.values(METHODS)) {
      if (kind !== "unary" || routes.length === 0) continue;
      for (const message of withExtremes(request, 3)) {
        await send("POST", `/v3${routes[0]}`, JSON.stringify(message));
      }
    }
    // An alarm blocks writes, so these come last.
    for (const memberID of EXTREME_INTEGERS) {
      const alarm = { action: "ACTIVATE", alarm: "NOSPACE", memberID };
      await send("POST", "/v3/maintenance/alarm", JSON.stringify(alarm));
    }
    expectHealthy();
  },
  TEST_MS_MAX,
);

test.each(["{}", '{"targetID":"10276657743932975437"}'])("MoveLeader refuses %s", async (body) => {
  const { text } = await startFollower().send("POST", "/v3/maintenance/transfer-leadership", body);
  expect(text).toContain("bad leader transferee");
});

test("MemberAdd says that no ID follows the highest", async () => {
  const { expectHealthy, send } = startFollower();
  const highest = JSON.stringify({ id: 2 ** 53 - 1, peer_address: "node-8:9080" });
  await send("POST", "/v1/cluster/members", highest);
  const next = JSON.stringify({ peerURLs: ["http://node-9:9080"] });
  const { text } = await send("POST", "/v3/cluster/member/add", next);
  expect(text).toContain("there is no next member ID");
  expectHealthy();
});
