/** Account requests to real nodes. They bypass the client, whose retries would hide errors. */
import type { NodeProcess } from "./node-process";

export const requestAs = (
  node: NodeProcess,
  token: string,
  path: string,
  init: RequestInit = {},
): Promise<Response> =>
  fetch(`http://127.0.0.1:${node.apiPort}${path}`, {
    ...init,
    headers: { ...init.headers, ...(token !== "" && { Authorization: `Bearer ${token}` }) },
  });

/** Enables authentication and returns an administrator's token. */
export async function enableAccounts(node: NodeProcess) {
  const response = await requestAs(node, "", "/v1/auth/enable", { method: "POST" });
  const { administrator } = (await response.json()) as { administrator: { token: string } };
  const { token } = administrator;
  const add = async (account: object): Promise<string> => {
    const body = JSON.stringify(account);
    const made = await requestAs(node, token, "/v1/auth/accounts", { method: "POST", body });
    return ((await made.json()) as { token: string }).token;
  };
  return { token, add };
}
