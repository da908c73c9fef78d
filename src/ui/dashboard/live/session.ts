/** The user's credentials, stored for this tab only and never displayed. */
import { signal } from "@preact/signals";

const STORAGE_KEY = "balsa-token";

/** The token, or `name:password`; empty for none. */
export const token = signal(sessionStorage.getItem(STORAGE_KEY) ?? "");

export function storeToken(text: string): void {
  token.value = text;
  if (text === "") sessionStorage.removeItem(STORAGE_KEY);
  else sessionStorage.setItem(STORAGE_KEY, text);
}
