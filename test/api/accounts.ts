/** An API with accounts, on a node in a map. */
import { expect } from "bun:test";
import { NO_ACCESS } from "../../src/model/access";
import type { Audit } from "../../src/service/audited-node";
import { apiOnMap } from "./asking";
import type { MapNode } from "./map-node";

export const bearer = (token: string) => ({ headers: { Authorization: `Bearer ${token}` } });

/** An API that needs accounts, and the administrator's token. */
export async function guardedApi(audit?: Audit) {
  const api = apiOnMap({ ...(audit && { audit }) });
  const enabled = await api.ask("POST", "/v1/auth/enable");
  expect(enabled.status).toBe(200);
  const { administrator } = enabled.json() as { administrator: { token: string } };
  const admin = bearer(administrator.token);
  const add = async (account: object) => {
    const body = JSON.stringify(account);
    const made = await api.ask("POST", "/v1/auth/accounts", { ...admin, body });
    expect(made.status).toBe(200);
    return bearer((made.json() as { token: string }).token);
  };
  return { ...api, add, admin };
}

/** Makes `node` know of no accounts until it catches up, as after a start. Its log still does. */
export function forgetAccounts(node: MapNode): void {
  Object.defineProperty(node, "access", { value: NO_ACCESS, configurable: true });
  const listeners = new Set<() => void>();
  node.onAccessChanged = (listener) => {
    listeners.add(listener);
    return () => listeners.delete(listener);
  };
  node.catchUp = async () => {
    Reflect.deleteProperty(node, "access");
    for (const listener of listeners) listener();
  };
}
