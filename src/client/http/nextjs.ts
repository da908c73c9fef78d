/**
 * Keeps the caches of Next.js from serving reads. Next replaces the global `fetch`, caches its
 * responses, and prerenders a page once unless the page makes an uncached request.
 *
 * A request of the client can carry the calls of several pages, so it bypasses Next entirely. Each
 * call instead reports itself to Next, in the asynchronous context of its own page.
 */
import { isObject } from "../model/checks";

/** What Next adds to its `fetch`. */
interface NextFetch {
  __nextGetStaticStore?(): { getStore(): object | undefined };
}

/** This identifies Next even if another library has wrapped its `fetch`. */
const NEXT_PATCH = Symbol.for("next-patch");

const globals = globalThis as { readonly fetch?: NextFetch; readonly [NEXT_PATCH]?: boolean };

/** Whether Next has replaced `fetch`. It may do so after the client was loaded. */
export const isNext = (): boolean => globals[NEXT_PATCH] === true;

/** `no-store` is not enough: `fetchCache` and the cache of `next dev` override it. */
export const BYPASS_NEXT = { next: { internal: true } } as const;

/** Whether Next may be prerendering the page or route that makes the current call. */
export function mayBePrerendering(): boolean {
  if (!isNext()) return false;
  const storage = globals.fetch?.__nextGetStaticStore?.();
  return storage === undefined || storage.getStore() !== undefined;
}

/**
 * Makes an uncached request without using the network. Next stops prerendering by throwing an error
 * with a `digest`, which must reach it unchanged.
 */
export async function preventPrerendering(): Promise<void> {
  try {
    await fetch("data:,Balsa", { cache: "no-store" });
  } catch (error) {
    if (isObject(error) && error.digest !== undefined) throw error;
  }
}
