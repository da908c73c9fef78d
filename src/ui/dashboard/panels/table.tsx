/** A table that scrolls sideways if its columns do not fit. */
import type { ComponentChildren } from "preact";

interface TableProps {
  readonly label: string;
  readonly headings: readonly string[];
  /** How many columns after the first hold numbers. */
  readonly numbers: number;
  /** Whether each row becomes a block on a phone. Its cells then need a `data-label`. */
  readonly isStacked?: boolean;
  readonly children: ComponentChildren;
}

export const Table = ({ children, headings, isStacked, label, numbers }: TableProps) => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls.
  <section class="scroll figures" tabIndex={0} aria-label={label}>
    <table class={isStacked ? "stacked" : undefined}>
      <thead>
        <tr>
          {headings.map((heading, at) => (
            <th key={heading} scope="col" class={at > 0 && at <= numbers ? "number" : undefined}>
              {heading}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  </section>
);
