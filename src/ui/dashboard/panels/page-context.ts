/** Gives all panels the page's model. */
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { PageModel } from "../live/page-model";

const PageContext = createContext<PageModel | null>(null);

export const PageProvider = PageContext.Provider;

/** Returns the page model. Throws outside a `PageProvider`. */
export function usePage(): PageModel {
  const page = useContext(PageContext);
  if (page === null) throw new Error("usePage must be called inside a PageProvider");
  return page;
}
