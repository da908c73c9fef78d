import { expect, test } from "bun:test";
import {
  describeConflict,
  discard,
  emptyDraft,
  forget,
  hasConflict,
  hasUnsavedEdit,
  isEdited,
  keepMine,
  restore,
  takeTheirs,
  toVersion,
  toWriteOptions,
  withCreated,
  withRead,
  withSaved,
  withValue,
} from "../../../../src/ui/dashboard/view/key-draft";

const text = (typed) => ({ form: "text", text: typed }) as const;
const stored = (revision, value, more = {}) =>
  toVersion({ key: "a", value, create_revision: 1, mod_revision: revision, version: 1, ...more });
const DELETED = toVersion(null);
const read = (draft, version, revision = version.revision) => withRead(draft, version, revision);
const opened = read(emptyDraft("a"), stored(5, "old", { expires_in_ms: 60_000 }));

const EDITS = {
  "a value": { value: text("mine") },
  "a type": { value: { form: "json", text: "old" } },
  "a TTL": { ttl: { text: "10s", isRemoved: false } },
  "a removed TTL": { ttl: { text: "", isRemoved: true } },
} as const;
const CHANGES = {
  "another value": stored(6, "theirs"),
  "another TTL": stored(6, "old", { expires_in_ms: 1_000 }),
  "a removed TTL": stored(6, "old"),
  "a new lease": stored(6, "old", { lease: "7" }),
  "a key that was created again": stored(7, "old", { create_revision: 7 }),
  bytes: stored(6, new Uint8Array([1])),
  "a deletion": DELETED,
};

for (const [editName, edit] of Object.entries(EDITS)) {
  for (const [changeName, theirs] of Object.entries(CHANGES)) {
    test(`an edit of ${editName} conflicts with ${changeName}, and can be restored`, () => {
      const draft = read({ ...opened, ...edit }, theirs, 9);
      expect(draft).toMatchObject(edit);
      expect(hasConflict(draft, theirs)).toBe(true);
      expect(toWriteOptions(draft).ifRevision).toBe(5);

      const kept = keepMine(draft, theirs);
      expect(kept).toMatchObject(edit);
      expect(toWriteOptions(kept)).toMatchObject({
        ifRevision: theirs.revision,
        lease: theirs.lease,
      });

      const discarded = discard(draft, theirs);
      expect([isEdited(discarded), hasConflict(discarded, theirs)]).toEqual([false, false]);
      expect(restore(discarded, discarded.earlier[0])).toEqual(draft);
    });
  }
}

test("a form follows the store if it has no edits, or if they are what is stored", () => {
  const theirs = stored(6, "theirs");
  for (const draft of [opened, { ...opened, value: text("theirs") }]) {
    expect(read(draft, theirs)).toMatchObject({ value: text("theirs"), base: theirs });
  }
});

test("an edit from before the first read conflicts with the stored key", () => {
  const draft = read({ ...emptyDraft("a"), value: text("early") }, stored(5, "old"));
  expect(hasConflict(draft, stored(5, "old"))).toBe(true);
  expect(toWriteOptions(draft).ifRevision).toBe(0);
  expect(describeConflict(draft, stored(5, "old"))).toContain("your edit did not start from");
  expect(describeConflict(opened, stored(6, "new"))).toContain("has been changed");
});

test("a save keeps later typing, ignores older reads and conflicts with later writes", () => {
  const sent = { ...opened, value: text("one") };
  const saved = withSaved({ ...sent, value: text("one more") }, sent, 6);
  expect(read(saved, stored(5, "old"))).toBe(saved);
  expect(hasConflict(saved, stored(5, "old"))).toBe(false);
  expect(toWriteOptions(saved)).toMatchObject({ ifRevision: 6, keepTtl: true });
  for (const theirs of [stored(7, "theirs"), DELETED]) {
    const draft = read(saved, theirs, 7);
    expect([draft.value, hasConflict(draft, theirs)]).toEqual([text("one more"), true]);
  }
});

test("a value from the history, a restored edit and a new key set the form's edit aside", () => {
  const draft = withValue({ ...opened, value: text("mine") }, text("ancient"));
  const values = ({ earlier, value }) => [value, ...earlier.map((edit) => edit.value)];
  expect(values(draft)).toEqual([text("ancient"), text("mine")]);
  expect(toWriteOptions(draft).ifRevision).toBe(5);
  expect(values(restore(draft, draft.earlier[0]))).toEqual([text("mine"), text("ancient")]);
  const created = withCreated(draft, { ...emptyDraft("a"), value: text("new") });
  expect(values(created)).toEqual([text("new"), text("ancient"), text("mine")]);
});

test("an edit that was replaced counts as unsaved, unless the user has dropped it", () => {
  const edited = { ...read(emptyDraft("a"), stored(1, "old")), value: text("mine") };
  const replaced = takeTheirs(edited, stored(2, "theirs"));
  const dropped = [forget(replaced, replaced.earlier[0]), discard(edited, stored(1, "old"))];
  expect([replaced, ...dropped].map(hasUnsavedEdit)).toEqual([true, false, false]);
});
