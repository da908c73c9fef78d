/** The keys that the account may read, without their values. */

import { readablePrefixes } from "../../../client/admin/own-rights";
import type { ListedKey } from "../../../client/index";
import { type Listing, listKeys } from "../live/listings";
import { usePage } from "./page-context";
import { type ReadState, useRead } from "./use-read";

/** Lists the keys under `prefix`, again whenever the store changes. A null `prefix` pauses it. */
export function useKeyNames(prefix: string | null): ReadState<Listing<ListedKey>> {
  const { cluster } = usePage();
  const rights = cluster.rights.value;
  const prefixes = prefix === null || rights === null ? null : readablePrefixes(rights, prefix);
  return useRead(prefixes && JSON.stringify(prefixes), cluster.storeVersion.value, () =>
    listKeys(cluster.client(), prefixes ?? []),
  );
}
