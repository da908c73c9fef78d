/** A text field that narrows a list. `base/search.ts` defines how its text is read. */
import type { Signal } from "@preact/signals";

/** Follows an empty result where a node looks the text up, instead of comparing every name. */
export const EXACT_NOTE = "This search is case-sensitive.";

interface SearchFieldProps {
  readonly label: string;
  readonly placeholder: string;
  readonly text: Signal<string>;
}

export const SearchField = ({ label, placeholder, text }: SearchFieldProps) => (
  <label>
    <span class="unseen">{label}</span>
    <input
      type="search"
      placeholder={placeholder}
      value={text.value}
      onInput={({ currentTarget }) => {
        text.value = currentTarget.value;
      }}
    />
  </label>
);
