/** The page's views, and the part of the address that names them. */

export const VIEWS = [
  { id: "cluster", title: "Cluster" },
  { id: "keys", title: "Keys" },
  { id: "coordination", title: "Coordination" },
  { id: "statecharts", title: "Statecharts" },
] as const;

export interface Route {
  readonly view: (typeof VIEWS)[number]["id"];
  /** The key in the editor: empty for a new one, null for none. */
  readonly key: string | null;
}

/** The address of a key in the editor; that of the list where `key` is null. */
export const keyHash = (key: string | null): string =>
  key === null ? "#keys" : `#keys/${encodeURIComponent(key)}`;

/** What `hash` names; null where it names no view, such as the target of a skip link. */
export function routeOf(hash: string): Route | null {
  const [, name, key] = /^#([a-z]+)(?:\/(.*))?$/.exec(hash) ?? [];
  const view = VIEWS.find(({ id }) => id === name)?.id;
  if (view === undefined) return null;
  return { view, key: view === "keys" && key !== undefined ? decoded(key) : null };
}

function decoded(text: string): string | null {
  try {
    return decodeURIComponent(text);
  } catch {
    // Typed by hand, with an escape that is none.
    return null;
  }
}
