/** A section of a view, with a heading. */
import type { ComponentChildren } from "preact";

interface PanelProps {
  readonly id: string;
  readonly title: string;
  /** A short status next to the title. */
  readonly note?: ComponentChildren;
  /** Controls on the right of the header. */
  readonly tools?: ComponentChildren;
  readonly children: ComponentChildren;
}

export function Panel({ children, id, note, title, tools }: PanelProps) {
  return (
    <section class={`panel panel-${id}`} aria-labelledby={`${id}-title`}>
      <header class="panel-head">
        <h2 id={`${id}-title`}>{title}</h2>
        {note !== undefined && <p class="panel-note">{note}</p>}
        {tools !== undefined && <div class="panel-tools">{tools}</div>}
      </header>
      {children}
    </section>
  );
}
