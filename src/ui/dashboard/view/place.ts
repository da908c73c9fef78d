/**
 * The selections that outlast a change of view and a reload. They follow the route in the URL
 * fragment, as in `#keys?node=2&prefix=app%2F`. A route encodes its own question marks.
 */

/** The log's search fields, as they were typed. */
export interface LogSearch {
  readonly prefix: string;
  readonly account: string;
}

export interface Place extends LogSearch {
  /** The pinned node, or null to follow the leader. */
  readonly node: number | null;
}

export const NO_PLACE: Place = { node: null, prefix: "", account: "" };

const QUERY = /\?((?:node|prefix|account)=[^?]*)$/;

/** Splits a fragment into its route and its place, which is null if it names none. */
export function splitPlace(hash: string): { readonly route: string; readonly place: Place | null } {
  const found = QUERY.exec(hash);
  if (found === null) return { route: hash, place: null };
  const query = new URLSearchParams(found[1]);
  const node = Number(query.get("node"));
  const place = {
    node: Number.isSafeInteger(node) && node > 0 ? node : null,
    prefix: query.get("prefix") ?? "",
    account: query.get("account") ?? "",
  };
  return { route: hash.slice(0, found.index), place };
}

/** Returns the fragment of a route with this place. */
export function withPlace(route: string, { account, node, prefix }: Place): string {
  const fields = Object.entries({ node: `${node ?? ""}`, prefix, account });
  const query = `${new URLSearchParams(fields.filter(([, text]) => text !== ""))}`;
  return query === "" ? route : `${route || "#cluster"}?${query}`;
}
