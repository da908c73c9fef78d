/** The dashboard's views and their URL fragments. */

export const VIEWS = [
  { id: "cluster", title: "Cluster" },
  { id: "keys", title: "Keys" },
  { id: "coordination", title: "Coordination" },
  { id: "queues", title: "Queues" },
  { id: "accounts", title: "Accounts" },
  { id: "usage", title: "Usage" },
  { id: "statecharts", title: "Statecharts" },
] as const;

export interface Route {
  readonly view: (typeof VIEWS)[number]["id"];
  /** The key in the editor: empty for a new one, null for none. */
  readonly key: string | null;
  /** The revision whose entry the log shows. */
  readonly revision?: number;
}

/** Returns the URL fragment that opens `key` in the editor, or the key list if it is null. */
export const keyHash = (key: string | null): string =>
  key === null ? "#keys" : `#keys/${encodeURIComponent(key)}`;

/** Returns the URL fragment that shows the log entry of a revision. */
export const entryHash = (revision: number): string => `#cluster/revision/${revision}`;

/** Parses a URL fragment. Returns null if it is not a view, such as the target of a skip link. */
export function parseRoute(hash: string): Route | null {
  const [, name, key] = /^#([a-z]+)(?:\/(.*))?$/.exec(hash) ?? [];
  const view = VIEWS.find(({ id }) => id === name)?.id;
  if (view === undefined) return null;
  const revision = view === "cluster" && /^revision\/([1-9]\d{0,15})$/.exec(key ?? "")?.[1];
  if (revision) return { view, key: null, revision: Number(revision) };
  return { view, key: view === "keys" && key !== undefined ? tryDecode(key) : null };
}

function tryDecode(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch {
    // The fragment contains an invalid percent escape.
    return null;
  }
}
