/** The view for searching, reading, setting and deleting keys. */
import { useSignal } from "@preact/signals";
import { useMemo, useRef } from "preact/hooks";
import type { ClientError } from "../../../client/index";
import { LISTED_MAX } from "../live/listings";
import { formatCount } from "../view/formats";
import { describeReadLimit } from "../view/rights";
import { keyHash } from "../view/route";
import { FolderDeletion } from "./folder-deletion";
import { KeyEditor } from "./key-editor";
import { KeyList } from "./key-list";
import { Outcome } from "./outcome";
import { usePage } from "./page-context";
import { Panel } from "./panel";
import { ReadStatus } from "./read-status";
import { SearchField } from "./search-field";
import { useKeyNames } from "./use-key-names";

export function KeysPanel() {
  const { cluster, route } = usePage();
  /** Kept here, because the editor is remounted after a new key is saved. */
  const outcome = useSignal<string | ClientError | null>(null);
  const { key } = route.value;
  const dismiss = () => {
    outcome.value = null;
  };
  const open = (wanted: string) => {
    dismiss();
    location.hash = keyHash(wanted);
  };
  const store = cluster.store.value;
  const total = store?.keys === 1 ? "1 key" : `${formatCount(store?.keys ?? null)} keys`;
  const note = store && `${total} in the store, revision ${formatCount(store.revision)}`;
  return (
    <Panel id="keys" title="Keys" note={note}>
      <div class="keys" data-editing={String(key !== null)}>
        <KeyBrowser edited={key} onNew={() => open("")} onOpen={dismiss} />
        <KeyEditor
          key={key ? `key ${key}` : "new"}
          edited={key || null}
          onOpen={open}
          outcome={outcome}
        />
      </div>
    </Panel>
  );
}

interface KeyBrowserProps {
  readonly edited: string | null;
  readonly onNew: () => void;
  readonly onOpen: () => void;
}

/** The list of keys. If the list is truncated, a search queries the server by prefix. */
function KeyBrowser({ edited, onNew, onOpen }: KeyBrowserProps) {
  const rights = usePage().cluster.rights.value;
  const search = useSignal("");
  const deletedFolder = useSignal<string | null>(null);
  const outcome = useSignal<string | ClientError | null>(null);
  const isLarge = useRef(false);
  const all = useKeyNames(isLarge.current && search.value !== "" ? null : "");
  isLarge.current = all.body?.isTruncated ?? false;
  const isByPrefix = isLarge.current && search.value !== "";
  const found = useKeyNames(isByPrefix ? search.value : null);
  const reading = isByPrefix ? found : all;
  const listed = reading.body;
  const names = useMemo(
    () => listed?.items.filter(({ key_encoding }) => key_encoding === undefined),
    [listed],
  );
  const rightsNotice = rights && describeReadLimit(rights);
  return (
    <div class="key-side">
      <div class="key-find">
        <SearchField
          label="Search"
          placeholder={isLarge.current ? "Search keys by prefix" : "Search keys"}
          text={search}
        />
        <button type="button" onClick={onNew}>
          New key
        </button>
      </div>
      <Outcome of={outcome} />
      {deletedFolder.value !== null && (
        <FolderDeletion
          folder={deletedFolder.value}
          outcome={outcome}
          onDone={() => (deletedFolder.value = null)}
        />
      )}
      <ReadStatus subject="the keys" reading={reading} />
      {names !== undefined && (
        <KeyList
          isTruncated={listed?.isTruncated ?? false}
          names={names}
          search={search.value}
          edited={edited}
          onOpen={onOpen}
          onDeleteFolder={(folder) => (deletedFolder.value = folder)}
        />
      )}
      {listed?.items.length === 0 && rightsNotice === null && search.value === "" && (
        <p class="empty">There are no keys yet.</p>
      )}
      {rightsNotice !== null && <p class="aside">{rightsNotice}</p>}
      <OmittedKeys
        binaryKeyCount={(listed?.items.length ?? 0) - (names?.length ?? 0)}
        isTruncated={listed?.isTruncated ?? false}
      />
    </div>
  );
}

/** Notes which keys are not listed: binary keys, and those beyond the size limit. */
const OmittedKeys = ({
  binaryKeyCount,
  isTruncated,
}: {
  binaryKeyCount: number;
  isTruncated: boolean;
}) => (
  <>
    {binaryKeyCount > 0 && (
      <p class="aside">
        {formatCount(binaryKeyCount)} binary {binaryKeyCount === 1 ? "key is" : "keys are"} not
        shown.
      </p>
    )}
    {isTruncated && (
      <p class="aside">
        Only the first {formatCount(LISTED_MAX)} keys are listed. Search for a prefix to see others.
      </p>
    )}
  </>
);
