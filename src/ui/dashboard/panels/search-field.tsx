/** A text field that narrows a list. */
import type { Signal } from "@preact/signals";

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
