/** Parses the flags for scheduled backups, S3 URLs and the S3 variables. */
import type { Retention } from "../../actors/backups/backup-names";
import { isIpAddress } from "../../base/addresses";
import { expandBarePortUrl } from "../../base/bare-port";
import { describeBadDuration, parseDurationMs } from "../../base/durations";
import type { S3Location } from "../../platform/backup-bucket";
import type { S3Access } from "../../platform/s3-client";
import { badFlag, type Environment, type Flag, flag } from "./flags";

export interface BackupConfig extends Retention {
  /** A directory, or a folder in a bucket. */
  readonly to: string | S3Location;
  readonly intervalMs: number;
}

const INTERVAL_DEFAULT = "1h";
const INTERVAL_MS_MIN = 1000;
const KEEP_DEFAULT = "24";
const KEEP_DAYS_DEFAULT = 14;

export const BACKUP_FLAGS: readonly Flag[] = [
  flag(
    "backup-to",
    "none",
    "where the leader stores backups: a directory or s3://bucket/prefix",
    "The node creates the directory, but not the bucket.",
  ),
  flag(
    "backup-every",
    INTERVAL_DEFAULT,
    "time between backups, if something has changed",
    "The minimum is `1s`. Restarts and leader changes do not reset it.",
  ),
  flag(
    "backup-keep",
    `${KEEP_DEFAULT}, and one from each of ${KEEP_DAYS_DEFAULT} days`,
    "keep only this many scheduled backups",
  ),
];

/** Returns null without `--backup-to`. Throws `bad_flag`. */
export function readBackups(given: ReadonlyMap<string, string>): BackupConfig | null {
  const to = given.get("backup-to");
  if (to === undefined) {
    const stray = BACKUP_FLAGS.find(({ name }) => given.has(name));
    if (stray === undefined) return null;
    throw badFlag(`--${stray.name} has no effect without --backup-to`);
  }
  const every = given.get("backup-every") ?? INTERVAL_DEFAULT;
  const intervalMs = parseDurationMs(every);
  if (intervalMs === null) throw badFlag(`--backup-every ${every} ${describeBadDuration(every)}`);
  if (intervalMs < INTERVAL_MS_MIN) throw badFlag("--backup-every must be at least 1s");
  const keep = given.get("backup-keep") ?? KEEP_DEFAULT;
  if (!/^[1-9][0-9]{0,8}$/.test(keep)) {
    throw badFlag(`--backup-keep ${keep} is not a positive number of backups`);
  }
  const keepDays = given.has("backup-keep") ? 0 : KEEP_DAYS_DEFAULT;
  return { to: readLocation(to), intervalMs, keep: Number(keep), keepDays };
}

/** Parses an `s3://` URL, and returns a path unchanged. Throws `bad_flag` for any other URL. */
export function readLocation(text: string): string | S3Location {
  // A mistyped `s3:/bucket` must not become a local directory.
  if (!/^(?:[a-z][a-z0-9+]*:\/\/|s3:)/i.test(text)) return text;
  const [, bucket, path = ""] = /^s3:\/\/([\w.-]+)(?:\/+(.*))?$/.exec(text) ?? [];
  // Some services and tools treat a backslash as a slash, so a listing could miss the backups.
  if (path.includes("\\")) throw badFlag("the path of an s3:// URL must not contain a backslash");
  if (bucket !== undefined) return { bucket, path };
  // The text is not repeated, because a URL can contain a secret.
  throw badFlag("the location of backups is a path or s3://bucket/path, and no other URL");
}

/** Reads the `S3_` or `AWS_` variables. Throws `bad_flag` if the credentials are missing. */
export function readS3Access(environment: Environment): S3Access {
  const read = (name: string) =>
    environment[`S3_${name}`]?.trim() || environment[`AWS_${name}`]?.trim();
  const [accessKeyId, secretAccessKey] = [read("ACCESS_KEY_ID"), read("SECRET_ACCESS_KEY")];
  if (!accessKeyId || !secretAccessKey) {
    throw badFlag("an s3:// URL needs the variables S3_ACCESS_KEY_ID and S3_SECRET_ACCESS_KEY");
  }
  // Ignoring the AWS tools' name for the endpoint would send the data to Amazon instead.
  const endpoint = expandBarePortUrl(
    read("ENDPOINT") || read("ENDPOINT_URL_S3") || read("ENDPOINT_URL") || "",
  );
  if (endpoint && !/^https?:$/.test(URL.parse(endpoint)?.protocol ?? "")) {
    throw badFlag("S3_ENDPOINT is not a URL such as https://s3.example.com");
  }
  const style = read("ADDRESSING_STYLE") || "path";
  if (style !== "path" && style !== "virtual") {
    throw badFlag("S3_ADDRESSING_STYLE must be path or virtual");
  }
  const host = URL.parse(endpoint)?.hostname.replaceAll(/[[\]]/g, "") ?? "";
  if (style === "virtual" && isIpAddress(host)) {
    throw badFlag("S3_ADDRESSING_STYLE=virtual needs a host name in S3_ENDPOINT, not an address");
  }
  const region = read("REGION") || read("DEFAULT_REGION");
  // A session token is a secret that belongs to one key, so that of an AWS login stays with it.
  const isAwsKey = accessKeyId === environment.AWS_ACCESS_KEY_ID?.trim();
  const sessionToken = isAwsKey ? read("SESSION_TOKEN") : environment.S3_SESSION_TOKEN?.trim();
  return {
    accessKeyId,
    secretAccessKey,
    ...(endpoint && { endpoint }),
    ...(style === "virtual" && { isVirtualHosted: true }),
    ...(region && { region }),
    ...(sessionToken && { sessionToken }),
  };
}
