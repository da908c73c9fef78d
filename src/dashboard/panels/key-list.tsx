/** The keys as a tree of folders, or those that a search finds; each with its value. */

import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import type { ListedKey } from "../../client/index";
import { count, visible } from "../view/formats";
import { type FolderRow, foldersOf, foundRows, type KeyRow, treeRows } from "../view/key-tree";
import { keyHash } from "../view/route";
import { previewOf } from "../view/values";
import { usePage } from "./page-context";
import { useIsSeen } from "./use-is-seen";
import { readKey } from "./use-key-draft";
import { useRead } from "./use-read";

const ROWS_A_PAGE = 200;
/** All folders of a store with at most so many keys are open at first. */
const OPEN_KEYS_MAX = 30;
const PREVIEW_LENGTH = 160;
const DEPTH_SHOWN_MAX = 8;

interface KeyListParts {
  readonly names: readonly ListedKey[];
  /** The store has other keys, too: the last folder may have more than are listed. */
  readonly isCut: boolean;
  readonly search: string;
  /** The key in the editor. */
  readonly edited: string | null;
  /** Another key goes into the editor. */
  readonly onOpen: () => void;
}

export function KeyList({ edited, isCut, names, onOpen, search }: KeyListParts) {
  const pages = useSignal(1);
  const { current: isOpenAtFirst } = useRef(names.length <= OPEN_KEYS_MAX);
  /** The folders that are not as `isOpenAtFirst` says. */
  const toggled = useSignal<ReadonlySet<string>>(
    new Set(isOpenAtFirst ? [] : foldersOf(edited ?? "")),
  );
  const rows = useMemo(
    () =>
      search === ""
        ? treeRows(names, (folder) => toggled.value.has(folder) !== isOpenAtFirst)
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
          .slice(0, ROWS_A_PAGE * pages.value)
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
                hasMore={isCut && names.at(-1)?.key.startsWith(row.parent + row.title) === true}
                onToggle={toggle}
              />
            ),
          )}
      </ul>
      {rows.length > ROWS_A_PAGE * pages.value && (
        <button type="button" class="quiet" onClick={() => (pages.value += 1)}>
          Show more
        </button>
      )}
    </>
  );
}

const indentOf = (depth: number) => ({ "--depth": Math.min(depth, DEPTH_SHOWN_MAX) });

/** Shows the last part of a key; a screen reader reads the whole key. */
const Title = ({ row: { parent, title } }: { row: FolderRow | KeyRow }) => (
  <span class="key-title mono">
    <span class="unseen">{visible(parent)}</span>
    {visible(title)}
  </span>
);

interface FolderLineParts {
  readonly row: FolderRow;
  readonly hasMore: boolean;
  readonly onToggle: (folder: string) => void;
}

const FolderLine = ({ hasMore, onToggle, row }: FolderLineParts) => (
  <li style={indentOf(row.depth)}>
    <button
      type="button"
      class="key-line key-folder"
      title={visible(row.parent + row.title)}
      aria-expanded={row.isOpen}
      onClick={() => onToggle(row.parent + row.title)}
    >
      <Title row={row} />
      <span class="key-preview">
        {count(row.count)}
        {hasMore && "+"} {row.count === 1 ? "key" : "keys"}
      </span>
    </button>
  </li>
);

interface KeyLineParts extends Pick<KeyListParts, "onOpen"> {
  readonly row: KeyRow;
  readonly isEdited: boolean;
}

function KeyLine({ isEdited, onOpen, row }: KeyLineParts) {
  const place = useRef<HTMLLIElement>(null);
  const isSeen = useIsSeen(place);
  const { key, mod_revision: revision } = row.item;
  const preview = usePreview(isSeen ? key : null, revision);
  return (
    <li ref={place} style={indentOf(row.depth)}>
      <a
        class="key-line"
        href={keyHash(key)}
        title={visible(key)}
        aria-current={isEdited ? "true" : undefined}
        onClick={onOpen}
      >
        <Title row={row} />
        <span class="key-preview mono">{preview}</span>
      </a>
    </li>
  );
}

/**
 * The start of a key's value as of `revision` or later. The read is stale because that needs no
 * majority: a screen of rows that wait for a leader would use up the browser's connections.
 */
function usePreview(key: string | null, revision: number): string | undefined {
  const { cluster } = usePage();
  return useRead<string>(key, revision, async () => {
    const { held, revision: readAt } = await readKey(cluster.client(), key ?? "", "stale");
    if (readAt < revision) return new Error("the node has not applied the change yet");
    return held === null ? "" : previewOf(held, PREVIEW_LENGTH);
  }).body;
}
