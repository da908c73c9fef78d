/** An API with accounts, on a simulated node. */
import { expect } from "bun:test";
import type { Audit } from "../../../../src/api/service/service";
import { type TestApiOptions, testApi } from "../test-api";
import { testNode } from "../test-node";

export const bearer = (token: string) => ({ headers: { Authorization: `Bearer ${token}` } });

/** Starts an API with authentication on, and returns it with the administrator's token. */
export async function guardedApi(audit?: Audit, options: TestApiOptions = {}) {
  const api = testApi({ ...options, ...(audit && { audit }) });
  const enabled = await api.send("POST", "/v1/auth/enable");
  expect(enabled.status).toBe(200);
  const { administrator } = enabled.json() as { administrator: { token: string } };
  const admin = bearer(administrator.token);
  const add = async (account: object) => {
    const body = JSON.stringify(account);
    const made = await api.send("POST", "/v1/auth/accounts", { ...admin, body });
    expect(made.status).toBe(200);
    return bearer((made.json() as { token: string }).token);
  };
  return { ...api, add, admin };
}

/** Starts the API of a follower that has not yet applied that authentication is on. */
export async function laggingFollowerApi() {
  const node = testNode({ nodes: 3 });
  node.fallBehind();
  const { admin, send: sendToLeader } = await guardedApi(undefined, { node: node.peer(2) });
  expect(node.projection.access.isEnabled).toBe(false);
  return { ...testApi({ node }), admin, sendToLeader };
}
