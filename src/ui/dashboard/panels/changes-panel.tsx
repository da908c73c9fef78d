/** Shows key changes as they happen. */

import { useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { searchedName } from "../../../base/search";
import { truncate } from "../../../base/wording";
import { readablePrefixes } from "../../../client/admin/own-rights";
import type { KeyChange } from "../../../client/index";
import { formatCount, keyTitle } from "../view/formats";
import { describeReadLimit } from "../view/rights";
import { keyHash } from "../view/route";
import { formatPreview } from "../view/values";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { EXACT_NOTE, SearchField } from "./search-field";
import { useIsTabShown } from "./use-is-visible";

const CHANGES_SHOWN = 100;
const PREVIEW_LENGTH = 160;
/** A busy store has thousands of changes a second; the table is drawn at most this often. */
const DRAW_MS = 200;
const RETRY_MS = 1_000;
const NO_CHANGE = "Nothing has changed since this view was opened.";
const NO_CHANGE_IN_PREFIX = `No key with this prefix has changed since you typed it. ${EXACT_NOTE}`;
/**
 * After this many consecutive failures to resume, the panel watches only for new changes, because
 * the missed ones may have been compacted.
 */
const RESUME_TRIES_MAX = 5;

export function ChangesPanel() {
  const prefix = useSignal("");
  const rights = usePage().cluster.rights.value;
  const prefixes = rights === null ? [] : readablePrefixes(rights, searchedName(prefix.value));
  const { hasGap, isBroken, rows } = useChanges(prefixes);
  const rightsNotice = rights && describeReadLimit(rights);
  return (
    <Panel
      id="changes"
      title="Changes"
      note="live, newest first"
      tools={<SearchField label="Prefix" placeholder="Keys by prefix" text={prefix} />}
    >
      {isBroken && <p class="notice read-failure">The watch is interrupted. Reconnecting…</p>}
      {hasGap && <p class="aside">Changes made during an interruption may be missing.</p>}
      {rightsNotice !== null && <p class="aside">{rightsNotice}</p>}
      {rows.length === 0 ? (
        prefixes.length > 0 &&
        !isBroken &&
        !hasGap && <p class="empty">{prefix.value === "" ? NO_CHANGE : NO_CHANGE_IN_PREFIX}</p>
      ) : (
        <table>
          <thead>
            <tr>
              <th scope="col" class="number">
                Revision
              </th>
              <th scope="col">Key</th>
              <th scope="col">Value</th>
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => (
              <ChangeRow key={`${row.revision} ${row.key}`} row={row} />
            ))}
          </tbody>
        </table>
      )}
    </Panel>
  );
}

/** A change without its value, which may be large. */
interface Row {
  readonly revision: number;
  readonly key: string;
  readonly title: string;
  readonly isBinaryKey: boolean;
  readonly preview: string;
}

const toRow = (change: KeyChange): Row => ({
  revision: change.mod_revision,
  key: change.key,
  title: truncate(keyTitle(change), PREVIEW_LENGTH),
  isBinaryKey: change.key_encoding !== undefined,
  preview: change.type === "delete" ? "deleted" : formatPreview(change, PREVIEW_LENGTH),
});

const ChangeRow = ({ row: { isBinaryKey, key, preview, revision, title } }: { row: Row }) => (
  <tr>
    <td class="number">{formatCount(revision)}</td>
    <td class="mono">{isBinaryKey ? title : <a href={keyHash(key)}>{title}</a>}</td>
    <td class="mono entry-value">{preview}</td>
  </tr>
);

interface Changes {
  readonly rows: readonly Row[];
  /** The stream has ended, and no new one has delivered anything yet. */
  readonly isBroken: boolean;
  /** A stream could not resume where the previous one had ended. */
  readonly hasGap: boolean;
}

const NO_CHANGES: Changes = { rows: [], isBroken: false, hasGap: false };

/** The latest changes under `prefixes`. If a node dies, the watch resumes on another. */
function useChanges(prefixes: readonly string[]): Changes {
  const prefixesKey = JSON.stringify(prefixes);
  const { cluster } = usePage();
  const drawn = useSignal(NO_CHANGES);
  const attempt = useSignal(0);
  const isShown = useIsTabShown();
  const { current: watchState } = useRef({
    prefixesKey,
    revision: 0,
    failures: 0,
    changes: NO_CHANGES,
  });
  const origin = cluster.gateway.value;
  useEffect(() => {
    const timer = setInterval(() => (drawn.value = watchState.changes), DRAW_MS);
    return () => clearInterval(timer);
  }, []);
  useEffect(() => {
    if (watchState.prefixesKey !== prefixesKey) {
      Object.assign(watchState, { prefixesKey, revision: 0, failures: 0, changes: NO_CHANGES });
    }
    if (!isShown || prefixes.length === 0) return;
    const from = watchState.revision > 0 ? watchState.revision + 1 : undefined;
    const topic = { kind: "watch", origin, prefix: prefixes, from } as const;
    let retry: ReturnType<typeof setTimeout> | undefined;
    const stop = cluster.streams.listen(topic, (event) => {
      if (event === null) {
        if (++watchState.failures > RESUME_TRIES_MAX) watchState.revision = 0;
        watchState.changes = { ...watchState.changes, isBroken: true };
        retry = setTimeout(() => (attempt.value += 1), RETRY_MS);
        return;
      }
      const { hasGap, isBroken, rows } = watchState.changes;
      const added = event.events.slice(-CHANGES_SHOWN).map(toRow).reverse();
      watchState.changes = {
        rows: [...added, ...rows].slice(0, CHANGES_SHOWN),
        isBroken: false,
        hasGap: hasGap || (isBroken && watchState.revision === 0),
      };
      Object.assign(watchState, { revision: event.revision, failures: 0 });
    });
    return () => {
      clearTimeout(retry);
      stop();
    };
  }, [origin, prefixesKey, attempt.value, isShown]);
  return drawn.value;
}
