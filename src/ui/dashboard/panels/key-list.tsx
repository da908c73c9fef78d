/** Shows the keys as a folder tree or as search results, with a preview of each value. */

import { type Signal, useSignal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import { searchedName } from "../../../base/search";
import { mayChange, readablePrefixes } from "../../../client/admin/own-rights";
import { isComplete } from "../live/key-scan";
import { escapeInvisible, formatCountOf } from "../view/formats";
import { type FolderRow, foundRows, type KeyRow, treeRows } from "../view/key-tree";
import {
  Action,
  describeSearch,
  FolderLine,
  indentStyle,
  KeyLine,
  Rows,
  ScanStatus,
} from "./key-rows";
import { usePage } from "./page-context";
import { ReadStatus } from "./read-status";
import { useIsVisible } from "./use-is-visible";
import { useKeyNames } from "./use-key-names";
import { useRead } from "./use-read";
import { useStoreVersion } from "./use-store-version";

/** With at most this many keys, all folders start expanded. */
const OPEN_KEYS_MAX = 30;
const COUNT_POLL_MS = 5_000;
const TYPING_PAUSE_MS = 500;

interface KeyListProps {
  /** The list reloads when this changes. */
  readonly generation: number;
  /** Called when the user opens a key. */
  readonly onOpen: () => void;
}

interface KeyTreeProps extends KeyListProps {
  readonly folder: string;
  readonly depth: number;
  /** Whether a folder is open, for those that the user has opened or closed. */
  readonly opened: Signal<ReadonlyMap<string, boolean>>;
  readonly onDeleteFolder: (folder: string) => void;
}

/** Lists a folder. If it is large, each subfolder loads its own tree when it is opened. */
export function KeyTree(props: KeyTreeProps) {
  const { depth, folder, generation, onDeleteFolder, onOpen, opened } = props;
  const rights = usePage().cluster.rights.value;
  const names = useKeyNames(folder, { isFolder: true, generation });
  const { isLarge = false, items = [] } = names.body ?? {};
  const isLoaded = names.body !== undefined;
  const startsOpen = useMemo(() => depth === 0 && items.length <= OPEN_KEYS_MAX, [isLoaded]);
  const isOpen = (name: string) => opened.value.get(name) ?? (startsOpen && !isLarge);
  const rows = useMemo(() => {
    const shown = items.filter(({ key, key_encoding }) => !key_encoding && key !== folder);
    return treeRows(shown, (name) => !isLarge && isOpen(name), folder, depth);
  }, [names.body, opened.value]);
  const binaryCount = items.filter(({ key_encoding }) => key_encoding).length;
  const listed = formatCountOf(rows.length, "entry", "entries");
  const render = (row: FolderRow | KeyRow) => {
    if ("item" in row) return renderKey(row, isLarge, onOpen);
    const name = row.parent + row.title;
    return (
      <li key={`folder ${name}`} class="key-folder-row" style={indentStyle(row.depth)}>
        <FolderLine
          row={row}
          isOpen={isOpen(name)}
          count={isLarge ? <KeyCount folder={name} /> : formatCountOf(row.count, "key")}
          onToggle={() => (opened.value = new Map(opened.value).set(name, !isOpen(name)))}
        />
        {rights !== null && mayChange(rights, name) && (
          <Action
            label="Delete…"
            name={`Delete the folder ${escapeInvisible(name)}`}
            onClick={() => onDeleteFolder(name)}
          />
        )}
        {isLarge && isOpen(name) && <KeyTree {...props} folder={name} depth={depth + 1} />}
      </li>
    );
  };
  return (
    <div class="key-list" style={indentStyle(depth)}>
      <ReadStatus subject="the keys" reading={names} />
      <ScanStatus names={names} covered={`Listed ${listed}`} />
      <Rows of={rows} render={render} />
      {names.body?.items.length === 0 && <p class="empty">There are no keys to show.</p>}
      {binaryCount > 0 && (
        <p class="aside">{formatCountOf(binaryCount, "binary key")} not shown.</p>
      )}
    </div>
  );
}

const renderKey = (row: KeyRow, isPolled: boolean, onOpen: () => void) => (
  <li key={`key ${row.item.key}`} style={indentStyle(row.depth)}>
    <KeyLine row={row} revision={row.item.mod_revision} isPolled={isPolled} onOpen={onOpen} />
  </li>
);

/** Uses stale reads, because rows that wait for a leader would use up the browser's connections. */
function KeyCount({ folder }: { folder: string }) {
  const { cluster } = usePage();
  const element = useRef<HTMLSpanElement>(null);
  const rights = cluster.rights.value;
  const query = useIsVisible(element) ? folder : null;
  const { body } = useRead(query, useStoreVersion(COUNT_POLL_MS), async () => {
    let count = 0;
    for (const prefix of rights ? readablePrefixes(rights, folder) : []) {
      count += await cluster.client().count(prefix, { consistency: "stale" });
    }
    return count;
  });
  return <span ref={element}>{body === undefined ? "…" : formatCountOf(body, "key")}</span>;
}

/** Lists the keys that start with `text`, and then those that contain it. */
export function KeySearch({ generation, onOpen, text }: KeyListProps & { text: string }) {
  const byPrefix = useKeyNames(searchedName(text), { generation });
  const hasAllByPrefix = isComplete(byPrefix.body);
  // Typing stops this scan and a pause restarts it, so each search sees the current keys. Until
  // then, the matches come from the previous result.
  const isTyping = useIsTyping(text);
  const all = useKeyNames(hasAllByPrefix && !isTyping ? "" : null, { generation });
  const otherKeys = hasAllByPrefix ? all.body?.items : undefined;
  const rows = useMemo(
    () => foundRows([...(byPrefix.body?.items ?? []), ...(otherKeys ?? [])], text),
    [byPrefix.body, otherKeys, text],
  );
  const names = hasAllByPrefix && byPrefix.failure === null ? all : byPrefix;
  const reload = () => {
    byPrefix.reload();
    all.reload();
  };
  const scope = names === all ? "for matches inside names" : "with this prefix";
  const isSearching = byPrefix.isLoading || names.isLoading;
  return (
    <div class="key-list" style={indentStyle(0)}>
      <ReadStatus subject="the keys" reading={names} />
      <ScanStatus names={{ ...names, reload }} covered={`${describeSearch(names)} ${scope}`} />
      {names.body !== undefined && names.failure === null && (
        <p class="aside scan-status" role="status">
          {isSearching ? "Searching…" : describeMatches(rows.length, isComplete(names.body))}
        </p>
      )}
      <Rows of={rows} render={(row) => renderKey(row, all.body?.isLarge ?? true, onOpen)} />
    </div>
  );
}

function describeMatches(count: number, isFinal: boolean): string {
  const matches =
    count === 0 ? "No key matches" : formatCountOf(count, "key matches", "keys match");
  return isFinal ? `${matches}.` : `${matches} so far.`;
}

/** Whether `text` has changed within the last `TYPING_PAUSE_MS`. */
function useIsTyping(text: string): boolean {
  const settledText = useSignal(text);
  useEffect(() => {
    const timer = setTimeout(() => (settledText.value = text), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  return settledText.value !== text;
}
