/** One key: its value now, and the value to set. */
import { type Signal, useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import type { ClientError, KeyValue } from "../../client/index";
import { count, shortened, visible } from "../view/formats";
import { keyHash } from "../view/route";
import { editable, faultInJson, previewOf } from "../view/values";
import { Choice } from "./choice";
import { Confirmation } from "./confirmation";
import { KeyHistory } from "./key-history";
import { Outcome } from "./outcome";
import { usePage } from "./page-context";
import { ReadStatus } from "./read-status";
import { type KeyDraft, useKeyDraft } from "./use-key-draft";

const TITLE_LENGTH = 200;
const FORMS = [
  { value: "text", title: "Text" },
  { value: "json", title: "JSON" },
] as const;

interface KeyEditorParts {
  /** Null for a new one. */
  readonly edited: string | null;
  /** Goes on with another key; with a new one if it is empty. */
  readonly onOpen: (key: string) => void;
  readonly outcome: Signal<string | ClientError | null>;
}

export function KeyEditor({ edited, onOpen, outcome }: KeyEditorParts) {
  const draft = useKeyDraft(edited, outcome);
  const isDeleting = useSignal(false);
  const { held, name } = draft;
  const save = async () => {
    const said = await draft.save();
    if (said === null) return;
    if (edited === null) onOpen(name.value);
    outcome.value = said;
  };
  const remove = async () => {
    const said = await draft.remove();
    if (said === null) return;
    onOpen("");
    outcome.value = said;
  };
  return (
    <form
      class="key-editor"
      aria-label={edited === null ? "New key" : `Key ${edited}`}
      onSubmit={(event) => {
        event.preventDefault();
        void save();
      }}
    >
      <a class="key-back" href={keyHash(null)}>
        All keys
      </a>
      <NameField name={name} isNew={edited === null} />
      <ValueField draft={draft} />
      <KeyButtons
        draft={draft}
        isNew={edited === null}
        onDelete={() => {
          isDeleting.value = true;
        }}
      />
      <KeyState draft={draft} isNew={edited === null} />
      <Outcome of={outcome} />
      {edited !== null && (
        <KeyHistory
          of={edited}
          held={held}
          onTake={(before) => {
            draft.value.value = editable(before) ?? draft.value.value;
          }}
        />
      )}
      {isDeleting.value && (
        <Confirmation
          title={`Delete ${shortened(visible(name.value), TITLE_LENGTH)}?`}
          says="This deletes the key and its value from all nodes."
          deed="Delete"
          isGrave
          onConfirm={remove}
          onDone={() => {
            isDeleting.value = false;
          }}
        />
      )}
    </form>
  );
}

function NameField({ isNew, name }: { name: Signal<string>; isNew: boolean }) {
  const { key } = usePage().route.value;
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (key === "") input.current?.focus();
  }, [key]);
  return (
    <label class="field">
      <span class="field-name">Key</span>
      <input
        ref={input}
        type="text"
        class="mono"
        value={isNew ? name.value : visible(name.value)}
        readOnly={!isNew}
        placeholder="config/prod/mail"
        autocomplete="off"
        spellcheck={false}
        onInput={({ currentTarget }) => {
          name.value = currentTarget.value;
        }}
      />
    </label>
  );
}

const isBytes = (held: KeyDraft["held"]): held is KeyValue => held?.value instanceof Uint8Array;

function ValueField({ draft: { held, value } }: { draft: KeyDraft }) {
  return (
    <label class="field key-value">
      <span class="field-name">Value</span>
      <textarea
        rows={8}
        spellcheck={false}
        readOnly={isBytes(held)}
        aria-invalid={faultOf(value.value) !== null}
        value={isBytes(held) ? binaryText(held) : value.value.text}
        onInput={({ currentTarget }) => {
          value.value = { ...value.value, text: currentTarget.value };
        }}
      />
    </label>
  );
}

const binaryText = (held: KeyValue): string =>
  `${previewOf(held, 0)}. Read it with "Accept: application/octet-stream".`;

const faultOf = ({ form, text }: KeyDraft["value"]["value"]): string | null =>
  form === "json" ? faultInJson(text) : null;

interface KeyButtonsParts {
  readonly draft: KeyDraft;
  readonly isNew: boolean;
  readonly onDelete: () => void;
}

function KeyButtons({ draft, isNew, onDelete }: KeyButtonsParts) {
  const { held, isReady, refusal, value } = draft;
  const fault = faultOf(value.value);
  return (
    <div class="key-buttons">
      <Choice
        label="Type of the value"
        options={FORMS}
        chosen={value.value.form}
        onChoose={(form) => {
          value.value = { ...value.value, form };
        }}
      />
      {!isNew && (
        <button type="button" disabled={refusal !== null || held === null} onClick={onDelete}>
          Delete
        </button>
      )}
      <button type="submit" class="main" disabled={!isReady || fault !== null || isBytes(held)}>
        Set
      </button>
      {fault !== null && value.value.text !== "" && <p class="key-fault">{fault}</p>}
    </div>
  );
}

/** Everything about the key besides its value. */
function KeyState({ draft, isNew }: { draft: KeyDraft; isNew: boolean }) {
  const { failure, held, isOverrun, name, refusal } = draft;
  return (
    <>
      {!isNew && <ReadStatus subject="this key" reading={{ body: held, failure }} />}
      {refusal !== null && failure === null && name.value !== "" && <p class="aside">{refusal}</p>}
      {isOverrun && <Overrun draft={draft} />}
      {held === null && !isOverrun && <p class="aside">This key does not exist.</p>}
      {held && <KeyFacts held={held} />}
    </>
  );
}

const Overrun = ({ draft: { held, keep, lease, take } }: { draft: KeyDraft }) => (
  <p class="notice">
    {held
      ? `This key has been changed since you opened it (revision ${count(held.mod_revision)}).`
      : "This key has been deleted since you opened it."}
    {lease !== undefined &&
      held?.lease === undefined &&
      ` It no longer has lease ${lease}: if you set it again, it never expires.`}
    <button type="button" class="quiet" onClick={take}>
      Show theirs
    </button>
    <button type="button" class="quiet" onClick={keep}>
      Keep mine
    </button>
  </p>
);

const KeyFacts = ({ held }: { held: KeyValue }) => (
  <p class="aside">
    Set {held.version === 1 ? "once" : `${count(held.version)} times`}, last at revision{" "}
    {count(held.mod_revision)}; created at revision {count(held.create_revision)}.
    {held.lease !== undefined && ` Expires with lease ${held.lease}, also after an edit.`}
  </p>
);
