/** Describes what holds the memory quota, and adds that to a diagnosis. */

import { formatBytes } from "../../actors/runtime/status-messages";
import { escapeControls, formatName } from "../../base/control-characters";
import { textOfKey } from "../../model/key";
import type { OwnedUsage, UsageReport } from "../../model/usage";
import type { HealthReport } from "./why";

/** A kind of data is mentioned from this share of all data on. */
const MENTIONED_SHARE_MIN = 0.1;

/** History is omitted, because it is compacted to make space and so never fills the quota. */
export function describeMemoryHolders(usage: UsageReport): string {
  const { keyBytes, leaseBytes, resultBytes } = usage.total;
  const ofLeases = largestOwner(usage, "leaseBytes");
  const ofResults = largestOwner(usage, "resultBytes");
  const parts = [
    { what: "keys", bytes: keyBytes, holder: largestPrefix(usage) },
    { what: "leases", bytes: leaseBytes, holder: ofLeases },
    { what: "sessions and cached results", bytes: resultBytes, holder: ofResults },
  ];
  const bytesMin = MENTIONED_SHARE_MIN * (keyBytes + leaseBytes + resultBytes);
  const phrases = parts
    .filter(({ bytes }) => bytes >= bytesMin)
    .sort((one, other) => other.bytes - one.bytes)
    .map(({ bytes, holder, what }) => `${what} hold ${formatBytes(bytes)}${holder}`);
  const keptBytes = usage.keptJobs.keyBytes;
  const cause = "are kept results of jobs and markers of once, so lower keepMs or onceMs";
  const kept = keptBytes >= bytesMin ? `; ${formatBytes(keptBytes)} ${cause}` : "";
  return `${phrases.join(", ")}${kept}; balsa usage shows more`;
}

/** Prefers a longer prefix if it holds most of the largest one. */
function largestPrefix({ prefixes }: UsageReport): string {
  const [largest, ...others] = prefixes.toSorted((one, other) => other.keyBytes - one.keyBytes);
  if (largest === undefined || largest.keyBytes === 0) return "";
  const inner = others.findLast(
    ({ keyBytes, prefix }) => prefix.startsWith(largest.prefix) && keyBytes > largest.keyBytes / 2,
  );
  const { isKey, keyBytes, prefix } = inner ?? largest;
  const text = textOfKey(prefix);
  const name = text === null ? `base64:${btoa(prefix)}` : escapeControls(JSON.stringify(text));
  return ` (${formatBytes(keyBytes)} ${isKey ? "in" : "under"} ${name})`;
}

function largestOwner({ owners }: UsageReport, field: keyof OwnedUsage): string {
  const [largest] = owners.toSorted((one, other) => other[field] - one[field]);
  if (largest === undefined || largest.kind === "none") return "";
  const name = largest.name === null ? "other accounts" : `account ${formatName(largest.name)}`;
  return ` (${formatBytes(largest[field])} of ${name})`;
}

/** Appends `holders` to the finding about memory, and to a summary about the quota. */
export function withMemoryHolders(report: HealthReport, holders: string | null): HealthReport {
  if (holders === null) return report;
  const [first] = report.facts;
  const isSubject =
    first?.about === "memory" || (first?.about === "writes" && report.writes.code === "quota_full");
  return {
    ...report,
    summary: isSubject ? `${report.summary}; ${holders}` : report.summary,
    facts: report.facts.map((fact) =>
      fact.about === "memory" ? { ...fact, says: `${fact.says}; ${holders}` } : fact,
    ),
  };
}
