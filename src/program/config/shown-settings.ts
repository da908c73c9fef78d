/** Lists a node's flags for `GET /v1/inspect/settings`, without their secrets. */
import type { Setting } from "../../observe/node-monitor";
import type { Flag } from "./flags";

/** This includes the flags that name a file, in case one is given the secret itself. */
const SECRET_NAME = /token|password|secret|key$/;

/** `given` has the values from the command line and the environment. */
export const showSettings = (
  flags: readonly Flag[],
  given: ReadonlyMap<string, string>,
): readonly Setting[] =>
  flags.map(({ fallback, name }) => {
    const value = given.get(name);
    if (value === undefined) return { name, value: fallback, isDefault: true };
    const shown = SECRET_NAME.test(name) ? null : withoutCredentials(value);
    return { name, value: shown, isDefault: false };
  });

/** Removes the user, password and query of a URL. A secret may contain `/`, `?` or `@` itself. */
function withoutCredentials(value: string): string {
  const [, scheme, rest] = /^(.*?:\/\/)(.*)$/s.exec(value) ?? [];
  if (scheme === undefined || rest === undefined) return value;
  // Either a password contains `?` or a query contains `@`, so no part is known to be safe.
  if (/[?#].*@/s.test(rest)) return `${scheme}***`;
  return scheme + rest.replace(/^.*@/s, "***@").replace(/([?#]).*$/s, "$1***");
}
