/**
 * The rules for the keys beside the states of jobs: results, notes, markers, progress and hosts.
 */
import type { Version } from "./txn-model";

/** The values of a queue as JSON, by key without the queue's name. */
export type Keys = ReadonlyMap<string, string>;

interface Claim {
  readonly worker: string;
  readonly token: number;
  readonly number: number;
}

/** The revision that has written a key. */
interface Write {
  readonly before: Keys;
  readonly after: Keys;
  readonly version: Version | undefined;
  readonly lastAttemptOf: (id: string) => Claim | undefined;
}

/** Describes what is wrong with a key that was just written. Returns null for any other key. */
export function faultOfSideKey(name: string, write: Write): string | null {
  const { after, before, lastAttemptOf, version } = write;
  const [, kind, rest = ""] = /^delayed\/~(\w+)\/(.*)$/.exec(name) ?? [];
  if (kind === undefined) return null;
  if (version?.endsAtMs === undefined && !version?.lease) return "would stay for good";
  const value = JSON.parse(after.get(name) ?? "");
  const id = rest.slice(rest.lastIndexOf("/") + 1);
  const { number, token, worker } = lastAttemptOf(id) ?? {};
  const hasClaim = before.has(`active/${worker}/${id}`) && before.has(`workers/${worker}`);
  switch (kind) {
    case "done": {
      if (!hasClaim || after.has(`jobs/${id}`)) return "is written without completing its job";
      const isOwn = value.attempts === number && (value.result === token || "resultError" in value);
      return isOwn ? null : `has ${after.get(name)}, but the claim ${token} has completed the job`;
    }
    case "run": {
      const isOwn = rest === `${token}/${id}` && (value.progress ?? token) === token;
      return hasClaim && isOwn ? null : "is written without its claim";
    }
    case "note": {
      const waits = (folder: string) => after.has(`${folder}/${value.position}/${id}`);
      return waits("ready") || waits("delayed") ? null : "names a position without its job";
    }
    case "once":
      return after.has(`jobs/${id}`) && !before.has(`jobs/${id}`) ? null : "marks no new job";
    case "worker":
      return after.has(`workers/${rest}`) ? null : "describes no worker";
    default:
      return "is of no known kind";
  }
}
