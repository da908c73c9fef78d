/** Shows that a read is in progress, or why it failed. */
import { escapeInvisible } from "../view/formats";
import type { ReadState } from "./use-read";

interface ReadStatusProps {
  /** What is read, such as "the keys". */
  readonly subject: string;
  readonly reading: ReadState<unknown>;
}

export function ReadStatus({ reading: { body, failure }, subject }: ReadStatusProps) {
  if (failure === null) return body === undefined ? <p class="empty">Reading {subject}…</p> : null;
  return (
    <p class="notice read-failure">
      Cannot read {subject}: {escapeInvisible(failure)}.
      {body !== undefined && " What is shown may be out of date."}
    </p>
  );
}
