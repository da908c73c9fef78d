/**
 * The state of a key's form, and its transitions.
 *
 * A draft is based on one version of the key, and a save is conditional on that version. Every
 * write to a key creates a revision, so this also covers its TTL, its lease, and a key that was
 * deleted and created again. A draft follows the store only while that loses no edit. An action
 * that replaces an edit sets it aside, so that the user can restore it.
 */
import type { KeyValue } from "../../../client/index";
import { formatCount } from "./formats";
import { isTtlChanged, TTL_UNCHANGED, type TtlEdit, toTtlOptions } from "./ttl";
import { type EditableValue, toEditableValue } from "./values";

/** Bytes cannot be edited, but their TTL can. */
export type DraftValue = EditableValue | Uint8Array<ArrayBuffer>;

export interface KeyVersion {
  /** The key's `mod_revision`, or 0 if it does not exist. */
  readonly revision: number;
  readonly value: DraftValue;
  readonly lease: string | undefined;
  readonly hasTtl: boolean;
}

export interface Edit {
  readonly name: string;
  readonly value: DraftValue;
  readonly ttl: TtlEdit;
  /** The version that the form showed when editing began. */
  readonly base: KeyVersion;
}

export interface EarlierEdit extends Edit {
  /** Whether the user has asked to drop it. Any other one counts as unsaved. */
  readonly isDiscarded: boolean;
}

export interface Draft extends Edit {
  /** The edits that were set aside, newest first. */
  readonly earlier: readonly EarlierEdit[];
  readonly isSaving: boolean;
  /** The revision of the form's last write, until a read includes it. Otherwise 0. */
  readonly unreadRevision: number;
}

const ABSENT: KeyVersion = {
  revision: 0,
  value: { form: "text", text: "" },
  lease: undefined,
  hasTtl: false,
};

export function toVersion(item: KeyValue | null): KeyVersion {
  if (item === null) return ABSENT;
  const { expires_in_ms, lease, mod_revision, value } = item;
  return {
    revision: mod_revision,
    value: value instanceof Uint8Array ? value : (toEditableValue(item) ?? ABSENT.value),
    lease,
    hasTtl: expires_in_ms !== undefined,
  };
}

/** Until the key is read it counts as absent, so an early edit conflicts with any stored value. */
export const emptyDraft = (name: string): Draft => ({
  name,
  value: ABSENT.value,
  ttl: TTL_UNCHANGED,
  base: ABSENT,
  earlier: [],
  isSaving: false,
  unreadRevision: 0,
});

export function isSameValue(one: DraftValue, other: DraftValue): boolean {
  if (one === other) return true;
  if ("text" in one && "text" in other) return one.text === other.text && one.form === other.form;
  if ("text" in one || "text" in other) return false;
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}

const differsFrom = ({ ttl, value }: Edit, version: KeyVersion): boolean =>
  isTtlChanged(ttl) || !isSameValue(value, version.value);

export const isValueEdited = ({ base, value }: Edit): boolean => !isSameValue(value, base.value);

export const isEdited = (edit: Edit): boolean => differsFrom(edit, edit.base);

const load = (draft: Draft, stored: KeyVersion): Draft => ({
  ...draft,
  value: stored.value,
  ttl: TTL_UNCHANGED,
  base: stored,
});

/** Applies a read at the store's `revision`. The value of a deleted key stays in the form. */
export function withRead(draft: Draft, stored: KeyVersion, revision: number): Draft {
  if (draft.isSaving || revision < draft.unreadRevision) return draft;
  const read = draft.unreadRevision === 0 ? draft : { ...draft, unreadRevision: 0 };
  if (stored.revision === 0 || stored.revision === draft.base.revision) return read;
  return isEdited(draft) && differsFrom(draft, stored) ? read : load(read, stored);
}

/** Whether another client has changed or deleted the key. The draft's own save does not count. */
export const hasConflict = (draft: Draft, stored: KeyVersion): boolean =>
  !draft.isSaving && draft.unreadRevision === 0 && stored.revision !== draft.base.revision;

export function describeConflict({ base }: Draft, stored: KeyVersion): string {
  if (stored.revision === 0) return "This key has been deleted since you opened it.";
  const revision = `revision ${formatCount(stored.revision)}`;
  // An edit that began before the first read has no base, although the key may be unchanged.
  return base.revision === 0
    ? `This key has a value that your edit did not start from (${revision}).`
    : `This key has been changed since you opened it (${revision}).`;
}

/** Keeps the form, so that the next save overwrites `stored`. */
export const keepMine = (draft: Draft, stored: KeyVersion): Draft => ({ ...draft, base: stored });

function setAside(draft: Draft, isDiscarded = false): Draft {
  if (!isEdited(draft)) return draft;
  const { base, earlier, name, ttl, value } = draft;
  return { ...draft, earlier: [{ name, value, ttl, base, isDiscarded }, ...earlier] };
}

/** Loads `stored` into the form. */
export const discard = (draft: Draft, stored = ABSENT): Draft =>
  load(setAside(draft, true), stored);

/** Like `discard`, but the user may still want to merge the edit. */
export const takeTheirs = (draft: Draft, stored: KeyVersion): Draft =>
  load(setAside(draft), stored);

export const hasUnsavedEdit = (draft: Draft): boolean =>
  isEdited(draft) || draft.earlier.some(({ isDiscarded }) => !isDiscarded);

export const forget = (draft: Draft, edit: Edit): Draft => ({
  ...draft,
  earlier: draft.earlier.filter((other) => other !== edit),
});

/** Puts a value from the key's history into the form. */
export const withValue = (draft: Draft, value: DraftValue): Draft => ({
  ...(isValueEdited(draft) ? setAside(draft) : draft),
  value,
});

/** Brings back an earlier edit. It conflicts with any write since it began. */
export function restore(draft: Draft, edit: Edit): Draft {
  const { base, name, ttl, value } = edit;
  return { ...forget(setAside(draft), edit), name, value, ttl, base };
}

/** A set without the lease would detach the key from it. */
export const toWriteOptions = ({ base, ttl }: Edit) => ({
  ifRevision: base.revision,
  lease: base.lease,
  ...toTtlOptions(ttl, base.hasTtl),
});

/** Bases the draft on `sent`, and keeps what the user has typed during the request. */
export function withSaved(draft: Draft, sent: Edit, revision: number): Draft {
  const hasTtl = isTtlChanged(sent.ttl) ? !sent.ttl.isRemoved : sent.base.hasTtl;
  return {
    ...draft,
    ttl: draft.ttl === sent.ttl ? TTL_UNCHANGED : draft.ttl,
    base: { revision, value: sent.value, lease: sent.base.lease, hasTtl },
    unreadRevision: revision,
  };
}

/** Continues in the form of a key that `created` has just saved from the form for a new key. */
export const withCreated = (draft: Draft, created: Draft): Draft => ({
  ...created,
  earlier: setAside(draft).earlier,
});
