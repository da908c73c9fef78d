/** Removes key names and credentials from the sentences in a report. */
import type { ReportData } from "../data";

/**
 * The list of what holds the memory quota, which ends a finding and quotes a key or a prefix. All
 * text after the first amount is dropped, because a name could imitate any delimiter.
 */
const MEMORY_HOLDERS = /(; (?:keys|leases|sessions and cached results) hold [\d.,]+ \w+).*/s;
const URL_CREDENTIALS = /(?<=:\/\/)[^\s/]*@/g;

/** Applies to every string, because nodes repeat a finding in other fields. */
export function redact(data: ReportData): ReportData {
  const clean = (text: string): string =>
    (data.has_keys ? text : text.replace(MEMORY_HOLDERS, "$1; balsa usage shows more")).replaceAll(
      URL_CREDENTIALS,
      "",
    );
  return JSON.parse(
    JSON.stringify(data, (_, value: unknown) => (typeof value === "string" ? clean(value) : value)),
  );
}
