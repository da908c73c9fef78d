/** The result of an action, until the visitor dismisses it. */
import type { Signal } from "@preact/signals";
import type { Problem } from "../answers";

/** What each `outcome` of a problem means. */
const OUTCOMES: Readonly<Record<string, string>> = {
  applied: "The change was made.",
  not_applied: "Nothing was changed.",
  unknown: "The change may or may not have been made.",
};

export function Outcome({ of: outcome }: { of: Signal<string | Problem | null> }) {
  const said = outcome.value;
  if (said === null) return null;
  const isProblem = typeof said !== "string";
  return (
    <p class="outcome" data-ok={String(!isProblem)} role={isProblem ? "alert" : "status"}>
      <span>
        {isProblem ? `${said.title}: ${said.detail}. ${OUTCOMES[said.outcome ?? ""] ?? ""}` : said}
      </span>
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
