/** Shows the keys as a folder tree or as search results, with a preview of each value. */

import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import { mayChange } from "../../../client/admin/own-rights";
import type { ListedKey } from "../../../client/index";
import { escapeInvisible, formatCount } from "../view/formats";
import {
  ancestorFolders,
  type FolderRow,
  foundRows,
  type KeyRow,
  treeRows,
} from "../view/key-tree";
import { keyHash } from "../view/route";
import { formatPreview } from "../view/values";
import { TimeLeft } from "./key-ttl";
import { usePage } from "./page-context";
import { useIsVisible } from "./use-is-visible";
import { readKey } from "./use-key-draft";
import { useRead } from "./use-read";

const ROWS_PER_PAGE = 200;
/** With at most this many keys, all folders start expanded. */
const OPEN_KEYS_MAX = 30;
const PREVIEW_LENGTH = 160;
const DEPTH_SHOWN_MAX = 8;

interface KeyListProps {
  readonly names: readonly ListedKey[];
  /** The list is truncated, so the last folder may contain more keys. */
  readonly isTruncated: boolean;
  readonly search: string;
  /** The key in the editor. */
  readonly edited: string | null;
  /** Called when the user opens a key. */
  readonly onOpen: () => void;
  readonly onDeleteFolder: (folder: string) => void;
}

export function KeyList({
  edited,
  isTruncated,
  names,
  onDeleteFolder,
  onOpen,
  search,
}: KeyListProps) {
  const pages = useSignal(1);
  const { current: isInitiallyOpen } = useRef(names.length <= OPEN_KEYS_MAX);
  /** The folders whose state differs from the initial one. */
  const toggled = useSignal<ReadonlySet<string>>(
    new Set(isInitiallyOpen ? [] : ancestorFolders(edited ?? "")),
  );
  const rows = useMemo(
    () =>
      search === ""
        ? treeRows(names, (folder) => toggled.value.has(folder) !== isInitiallyOpen)
        : foundRows(names, search),
    [names, search, toggled.value],
  );
  const toggle = (folder: string) => {
    toggled.value = toggled.value.symmetricDifference(new Set([folder]));
  };
  if (rows.length === 0) {
    return search === "" ? null : <p class="empty">No key matches.</p>;
  }
  return (
    <>
      <ul class="key-list" aria-label="Keys">
        {rows
          .slice(0, ROWS_PER_PAGE * pages.value)
          .map((row) =>
            "item" in row ? (
              <KeyLine
                key={row.item.key}
                row={row}
                isEdited={row.item.key === edited}
                onOpen={onOpen}
              />
            ) : (
              <FolderLine
                key={`${row.parent}${row.title} folder`}
                row={row}
                hasMore={
                  isTruncated && names.at(-1)?.key.startsWith(row.parent + row.title) === true
                }
                onToggle={toggle}
                onDeleteFolder={onDeleteFolder}
              />
            ),
          )}
      </ul>
      {rows.length > ROWS_PER_PAGE * pages.value && (
        <button type="button" class="quiet" onClick={() => (pages.value += 1)}>
          Show more
        </button>
      )}
    </>
  );
}

const indentStyle = (depth: number) => ({ "--depth": Math.min(depth, DEPTH_SHOWN_MAX) });

/** Shows the last part of a key; a screen reader reads the whole key. */
const Title = ({ row: { parent, title } }: { row: FolderRow | KeyRow }) => (
  <span class="key-title mono">
    <span class="unseen">{escapeInvisible(parent)}</span>
    {escapeInvisible(title)}
  </span>
);

interface FolderLineProps extends Pick<KeyListProps, "onDeleteFolder"> {
  readonly row: FolderRow;
  readonly hasMore: boolean;
  readonly onToggle: (folder: string) => void;
}

function FolderLine({ hasMore, onDeleteFolder, onToggle, row }: FolderLineProps) {
  const rights = usePage().cluster.rights.value;
  const folder = row.parent + row.title;
  return (
    <li class="key-folder-row" style={indentStyle(row.depth)}>
      <button
        type="button"
        class="key-line key-folder"
        title={escapeInvisible(folder)}
        aria-expanded={row.isOpen}
        onClick={() => onToggle(folder)}
      >
        <Title row={row} />
        <span class="key-preview">
          {formatCount(row.count)}
          {hasMore && "+"} {row.count === 1 ? "key" : "keys"}
        </span>
      </button>
      {rights !== null && mayChange(rights, folder) && (
        <button
          type="button"
          class="quiet key-folder-delete"
          aria-label={`Delete the folder ${escapeInvisible(folder)}`}
          onClick={() => onDeleteFolder(folder)}
        >
          Delete…
        </button>
      )}
    </li>
  );
}

interface KeyLineProps extends Pick<KeyListProps, "onOpen"> {
  readonly row: KeyRow;
  readonly isEdited: boolean;
}

function KeyLine({ isEdited, onOpen, row }: KeyLineProps) {
  const element = useRef<HTMLLIElement>(null);
  const isVisible = useIsVisible(element);
  const { key, mod_revision: revision } = row.item;
  const preview = usePreview(isVisible ? key : null, revision);
  return (
    <li ref={element} style={indentStyle(row.depth)}>
      <a
        class="key-line"
        href={keyHash(key)}
        title={escapeInvisible(key)}
        aria-current={isEdited ? "true" : undefined}
        onClick={onOpen}
      >
        <Title row={row} />
        <span class="key-summary">
          <span class="key-preview mono">{preview?.text}</span>
          {preview?.expiresAtMs !== undefined && (
            <span class="key-expiry">
              TTL <TimeLeft untilMs={preview.expiresAtMs} />
            </span>
          )}
        </span>
      </a>
    </li>
  );
}

interface Preview {
  readonly text: string;
  readonly expiresAtMs: number | undefined;
}

/**
 * Returns a preview of a key's value at `revision` or later. It uses a stale read, because rows
 * that wait for a leader would use up the browser's connections.
 */
function usePreview(key: string | null, revision: number): Preview | undefined {
  const { cluster } = usePage();
  return useRead<Preview>(key, revision, async () => {
    const { current, revision: readAt } = await readKey(cluster.client(), key ?? "", "stale");
    if (readAt < revision) return new Error("the node has not applied the change yet");
    const text = current === null ? "" : formatPreview(current, PREVIEW_LENGTH);
    return { text, expiresAtMs: current?.expiresAtMs };
  }).body;
}
