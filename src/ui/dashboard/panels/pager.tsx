/** Moves through the pages of a list. */
import type { Signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { formatCount } from "../view/formats";

interface PagerProps {
  /** What is listed, such as "jobs". */
  readonly subject: string;
  /** The cursors of the pages after the first, up to the current one. */
  readonly cursors: Signal<readonly string[]>;
  readonly nextCursor: string | null;
  readonly children?: ComponentChildren;
}

export function Pager({ children, cursors, nextCursor, subject }: PagerProps) {
  const current = cursors.value;
  if (current.length === 0 && nextCursor === null) return null;
  // A `disabled` button would lose the keyboard's focus while a page is loading.
  const button = (label: string, target: readonly string[] | null) => (
    <button
      type="button"
      aria-disabled={target === null}
      onClick={() => (cursors.value = target ?? current)}
    >
      {label}
    </button>
  );
  return (
    <nav class="panel-foot pager" aria-label={`Pages of ${subject}`}>
      {button("First", current.length > 0 ? [] : null)}
      {button("Previous", current.length > 0 ? current.slice(0, -1) : null)}
      {button("Next", nextCursor === null ? null : [...current, nextCursor])}
      <span role="status">Page {formatCount(current.length + 1)}</span>
      {children}
    </nav>
  );
}
