/** A key as it is being edited: what it was read as, what is typed, and how it is sent. */
import { type Signal, signal } from "@preact/signals";
import { useEffect, useMemo, useRef } from "preact/hooks";
import type { Client, ClientError, KeyValue } from "../../client/index";
import { JsonText } from "../../client/index";
import { attempt, fitsInPath } from "../live/clients";
import type { KeptDraft } from "../live/page-model";
import { count, visible } from "../view/formats";
import { mayChange, mayRead, type Rights } from "../view/rights";
import { bodyOf, type EditableValue, editable } from "../view/values";
import { usePage } from "./page-context";
import { type Reading, useRead } from "./use-read";

/** A draft, and what can be done with it. */
export interface KeyDraft extends Omit<KeptDraft, "base"> {
  /** What the key holds now; null for one that is absent, undefined before it is read. */
  readonly held: KeyValue | null | undefined;
  /** Why the key cannot be read; null if it can. */
  readonly failure: string | null;
  /** The lease that the key had when it was read, and that a save keeps. */
  readonly lease: string | undefined;
  /** Why the key cannot be set or deleted here; null if it can. */
  readonly refusal: string | null;
  /** Somebody else has deleted it, or set it to something else, since it was read. */
  readonly isOverrun: boolean;
  /** Can be sent. */
  readonly isReady: boolean;
  /** Takes what the key holds now, and forgets what was typed. */
  readonly take: () => void;
  /** Goes on with what was typed, over what the key holds now. */
  readonly keep: () => void;
  /** Sets or deletes it; answers what became of that, null where it was refused or is unknown. */
  readonly save: () => Promise<string | null>;
  readonly remove: () => Promise<string | null>;
}

const NOTHING: EditableValue = { form: "text", text: "" };

const same = (one: EditableValue, other: EditableValue | null): boolean =>
  one.text === other?.text && one.form === other.form;

function refusalOf(rights: Rights | null, key: string): string | null {
  if (!fitsInPath(key)) return "A browser cannot change this key, because it cannot be in a URL.";
  const isAllowed = rights === null || mayChange(rights, key);
  return isAllowed ? null : "This account is not allowed to change this key.";
}

/** `key` is null for a new one. */
export function useKeyDraft(
  key: string | null,
  outcome: Signal<string | ClientError | null>,
): KeyDraft {
  const { cluster, drafts } = usePage();
  const kept = useMemo(() => keptDraft(drafts, key ?? ""), [key]);
  const { base, name, value } = kept;
  const { body: held, failure } = useKey(key);
  const { isOverrun, savedAt, take } = useFollowing(kept, held);
  const rights = cluster.rights.value;
  const refusal = refusalOf(rights, name.value);
  const showError = (error: ClientError) => {
    outcome.value = error;
    return null;
  };
  return {
    name,
    value,
    held,
    failure,
    lease: base.value?.lease,
    refusal,
    isOverrun,
    isReady:
      refusal === null && (key === null ? name.value !== "" : base.value !== null || held === null),
    take,
    keep: () => {
      base.value = held ?? null;
    },
    save: async () => {
      // A new key must be absent. A set without the lease would detach the key from it.
      const options = { ifRevision: base.value?.mod_revision ?? 0, lease: base.value?.lease };
      const json = new JsonText(bodyOf(value.value));
      const saved = await attempt(cluster.client().set(name.value, json, options));
      if (saved instanceof Error) return showError(saved);
      savedAt(saved.revision);
      if (key === null) drafts.delete("");
      return `Saved on a majority of nodes at revision ${count(saved.revision)}.`;
    },
    remove: async () => {
      const deleted = await attempt(cluster.client().delete(name.value));
      if (deleted instanceof Error) return showError(deleted);
      drafts.delete(name.value);
      return `Deleted ${visible(name.value)}.`;
    },
  };
}

/** Lets a draft follow the stored value for as long as that discards nothing that was typed. */
function useFollowing({ base, value }: KeptDraft, held: KeyValue | null | undefined) {
  const stored = useMemo(() => (held ? editable(held) : null), [held]);
  const savedRevision = useRef(0);
  const take = () => {
    base.value = held ?? null;
    value.value = stored ?? NOTHING;
  };
  useEffect(() => {
    // A read from before the last save may arrive after it.
    if (!held || held.mod_revision < savedRevision.current) return;
    const before = base.value && (editable(base.value) ?? NOTHING);
    if (before === null || same(value.value, before) || same(value.value, stored)) take();
  }, [held, base.value === null]);
  const isChanged = base.value !== null && held?.mod_revision !== base.value.mod_revision;
  return {
    take,
    isOverrun: held !== undefined && isChanged && !same(value.value, stored),
    savedAt: (revision: number) => {
      savedRevision.current = revision;
      base.value = null;
    },
  };
}

function keptDraft(drafts: Map<string, KeptDraft>, key: string): KeptDraft {
  const kept = drafts.get(key) ?? { name: signal(key), value: signal(NOTHING), base: signal(null) };
  drafts.set(key, kept);
  return kept;
}

/** What the key holds, null if it is absent; read again whenever the store changes. */
function useKey(key: string | null): Reading<KeyValue | null> {
  const { cluster } = usePage();
  const rights = cluster.rights.value;
  const isRefused = key !== null && rights !== null && !mayRead(rights, key);
  const query = rights === null || isRefused ? null : key;
  const last = useRef<KeyValue | null>(null);
  const reading = useRead<KeyValue | null>(query, cluster.storeVersion.value, async () => {
    const { held } = await readKey(cluster.client(), key ?? "", "linearizable");
    // An unchanged key stays the same object, so that nothing is derived from it again.
    if (held?.mod_revision !== last.current?.mod_revision) last.current = held;
    return last.current;
  });
  return isRefused
    ? { body: undefined, failure: "this account is not allowed to read it" }
    : reading;
}

/** Reads a key as a list of one, so that an absent key causes no error in the console. */
export async function readKey(
  client: Client,
  key: string,
  consistency: "linearizable" | "stale",
): Promise<{ readonly held: KeyValue | null; readonly revision: number }> {
  const { items, revision } = await client.page({ prefix: key, limit: 1, consistency });
  const [found] = items;
  const isFound = found?.key === key && found.key_encoding === undefined;
  return { held: isFound ? found : null, revision };
}
