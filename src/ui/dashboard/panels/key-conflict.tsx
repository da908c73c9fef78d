/** Shows both versions of a conflict, and the edits that were set aside. */
import { useMemo } from "preact/hooks";
import { truncate } from "../../../base/wording";
import { diffLines, draftLines } from "../view/diff";
import { escapeInvisible } from "../view/formats";
import {
  type Draft,
  describeConflict,
  type Edit,
  forget,
  isSameValue,
  keepMine,
  restore,
  takeTheirs,
} from "../view/key-draft";
import { describeTtlEdit, isTtlChanged } from "../view/ttl";
import { formatPreview } from "../view/values";
import { DiffLines } from "./key-comparison";
import { Action } from "./key-rows";
import { TimeLeft } from "./key-ttl";
import type { KeyForm } from "./use-key-draft";

const PREVIEW_LENGTH = 160;

/** The change removes the button that was pressed, so the focus moves to the value. */
function resolve(update: KeyForm["update"], change: (draft: Draft) => Draft): void {
  update(change);
  document.querySelector<HTMLElement>(".key-editor textarea")?.focus();
}

export const ConflictNotice = ({ form: { draft, stored, update } }: { form: KeyForm }) => (
  <p class="notice">
    {describeConflict(draft, stored)}
    {draft.base.lease !== undefined &&
      stored.lease === undefined &&
      ` It no longer has lease ${draft.base.lease}: if you set it again, it never expires.`}
    {stored.lease !== undefined &&
      stored.lease !== draft.base.lease &&
      ` It now expires with lease ${stored.lease}, also if you set it again.`}
    {draft.base.hasTtl &&
      !stored.hasTtl &&
      !isTtlChanged(draft.ttl) &&
      " Its TTL is gone: enter a new one if it should expire."}
    <Action label="Use theirs" onClick={() => resolve(update, (old) => takeTheirs(old, stored))} />
    <Action label="Keep mine" onClick={() => resolve(update, (old) => keepMine(old, stored))} />
  </p>
);

/** Shows what a save would change in the stored key. */
export function ConflictDifferences({ form: { current, draft, stored } }: { form: KeyForm }) {
  const lines = useMemo(
    () => diffLines(current ? draftLines(stored.value) : [], draftLines(draft.value)),
    [stored, draft.value],
  );
  const expiresAtMs = current?.expiresAtMs;
  const theirForm = "form" in stored.value && current ? stored.value.form : null;
  const myForm = "form" in draft.value ? draft.value.form : null;
  const showsForm = theirForm !== null && myForm !== null && theirForm !== myForm;
  return (
    <div class="key-conflict">
      <p class="diff">
        <del>
          − Theirs: {current ? "TTL " : "deleted"}
          {current && (expiresAtMs === undefined ? "none" : <TimeLeft untilMs={expiresAtMs} />)}
          {showsForm && `, type ${theirForm}`}
        </del>
        <ins>
          + Mine: TTL {describeTtlEdit(draft.ttl)}
          {showsForm && `, type ${myForm}`}
        </ins>
      </p>
      <DiffLines lines={lines} label="Differences between their value and mine" />
      {myForm === null && current && !isSameValue(stored.value, draft.value) && (
        <p class="aside">My binary value differs from theirs.</p>
      )}
    </div>
  );
}

function describeEdit({ ttl, value }: Edit): string {
  const preview =
    value instanceof Uint8Array
      ? formatPreview({ value }, PREVIEW_LENGTH)
      : escapeInvisible(truncate(value.text, PREVIEW_LENGTH));
  return isTtlChanged(ttl) ? `TTL ${describeTtlEdit(ttl)}, ${preview}` : preview;
}

export function EarlierEdits({ form: { draft, update } }: { form: KeyForm }) {
  if (draft.earlier.length === 0) return null;
  return (
    <ul class="key-earlier aside" aria-label="Discarded edits">
      {draft.earlier.map((edit, at) => (
        <li key={at}>
          Discarded
          <span class="key-preview mono">{describeEdit(edit)}</span>
          <Action label="Restore" onClick={() => resolve(update, (old) => restore(old, edit))} />
          <Action label="Forget" onClick={() => resolve(update, (old) => forget(old, edit))} />
        </li>
      ))}
    </ul>
  );
}
