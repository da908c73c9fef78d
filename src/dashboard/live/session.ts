/** Who the visitor is: a token that is kept for this tab alone, and never shown. */
import { signal } from "@preact/signals";

const KEPT = "balsa-token";

/** The token, or `name:password`; empty for none. */
export const token = signal(sessionStorage.getItem(KEPT) ?? "");

export function keepToken(text: string): void {
  token.value = text;
  if (text === "") sessionStorage.removeItem(KEPT);
  else sessionStorage.setItem(KEPT, text);
}
