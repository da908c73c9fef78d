/** Shows the result of an action until the user dismisses it. */
import type { Signal } from "@preact/signals";
import type { ClientError } from "../../../client/index";

/** What each `outcome` of an error means. */
const OUTCOMES: Readonly<Record<string, string>> = {
  applied: "The change was made.",
  not_applied: "Nothing was changed.",
  unknown: "The change may or may not have been made.",
};

const describe = ({ facts: { detail, outcome } }: ClientError): string =>
  `Error: ${detail}. ${OUTCOMES[outcome ?? ""] ?? ""}`;

export function Outcome({ of: outcome }: { of: Signal<string | ClientError | null> }) {
  const result = outcome.value;
  if (result === null) return null;
  const isProblem = typeof result !== "string";
  return (
    <p class="outcome" data-ok={String(!isProblem)} role={isProblem ? "alert" : "status"}>
      <span>{isProblem ? describe(result) : result}</span>
      <button
        type="button"
        class="quiet"
        aria-label="Dismiss"
        onClick={() => (outcome.value = null)}
      >
        ×
      </button>
    </p>
  );
}
