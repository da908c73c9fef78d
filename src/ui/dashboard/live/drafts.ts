/**
 * Keeps what exists only in this tab: unsaved edits and new tokens. Each account has its own, by
 * name, because a token is replaced by adding its account again.
 */
import { type Signal, signal } from "@preact/signals";
import type { MadeAccount } from "../../../client/index";
import { formatCountOf } from "../view/formats";
import { type Draft, emptyDraft, hasUnsavedEdit } from "../view/key-draft";
import type { AccountForm } from "./account-form";

/** The form for a new key has the empty key. */
type DraftsByKey = ReadonlyMap<string, Draft>;

/** The drafts of one account. */
export class AccountDrafts {
  readonly byKey: Signal<DraftsByKey> = signal(new Map());
  readonly accountForm: Signal<AccountForm | null> = signal(null);
  /** The accounts whose tokens are shown. A node returns a token only once. */
  readonly newTokens: Signal<readonly MadeAccount[]> = signal([]);

  get(key: string): Draft {
    return this.byKey.value.get(key) ?? emptyDraft(key);
  }

  update(key: string, change: (draft: Draft) => Draft): void {
    const before = this.get(key);
    const after = change(before);
    if (after !== before) this.byKey.value = new Map(this.byKey.peek()).set(key, after);
  }

  unsavedKeys(): string[] {
    return [...this.byKey.value]
      .filter(([key, draft]) => hasUnsavedEdit(draft) || draft.name !== key)
      .map(([key]) => key);
  }

  countEdits(): number {
    return this.unsavedKeys().length + (this.accountForm.value?.isEdited() ? 1 : 0);
  }

  dropToken(name: string): void {
    this.newTokens.value = this.newTokens.value.filter((account) => account.name !== name);
  }
}

export class Drafts {
  /** Null stands for no account, as while authentication is off. */
  private readonly byAccount = new Map<string | null, AccountDrafts>();

  /** What was typed without an account passes to the next account that has no drafts yet. */
  of(account: string | null): AccountDrafts {
    const own = this.byAccount.get(account);
    if (own !== undefined) return own;
    const drafts = this.byAccount.get(null) ?? new AccountDrafts();
    this.byAccount.delete(null);
    this.byAccount.set(account, drafts);
    return drafts;
  }

  /** Describes what closing the tab would lose, for all accounts. Returns null for nothing. */
  describeUnsaved(): string | null {
    const all = [...this.byAccount.values()];
    const edits = all.reduce((sum, drafts) => sum + drafts.countEdits(), 0);
    const tokens = all.flatMap(({ newTokens }) => newTokens.value).length;
    const parts = [
      ...(edits > 0 ? [formatCountOf(edits, "unsaved edit")] : []),
      ...(tokens > 0 ? [formatCountOf(tokens, "new token")] : []),
    ];
    return parts.join(" and ") || null;
  }

  clear(): void {
    this.byAccount.clear();
  }
}
