/** Says that a read is still running, or why it has failed. */
import { visible } from "../view/formats";
import type { Reading } from "./use-read";

interface ReadStatusParts {
  /** What is read, such as "the keys". */
  readonly subject: string;
  readonly reading: Reading<unknown>;
}

export function ReadStatus({ reading: { body, failure }, subject }: ReadStatusParts) {
  if (failure === null) return body === undefined ? <p class="empty">Reading {subject}…</p> : null;
  return (
    <p class="notice read-failure">
      Cannot read {subject}: {visible(failure)}.
      {body !== undefined && " What is shown may be out of date."}
    </p>
  );
}
