/**
 * Replaces a browser language that is not a valid locale, such as WebKit's "C" with `LANG=C.UTF-8`.
 * Import this before uPlot, which passes the language to `Intl` while it loads.
 */
try {
  Intl.getCanonicalLocales(navigator.language);
} catch {
  Object.defineProperty(navigator, "language", { value: "en-US" });
}
