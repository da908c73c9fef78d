/** What the quick and the slow tests of `s3` share. */
import { BackupBucket } from "../../../src/platform/backup-bucket";
import { readS3Access } from "../../../src/program/config/backup-config";
import { foldOf, snapshotOf } from "../../store/snapshots/snapshot-rig";

const entry = (key: string) => `<Contents><Key>${key}</Key></Contents>`;
export const listing = (keys: readonly string[], extra = "") =>
  new Response(`<ListBucketResult>${keys.map(entry).join("")}${extra}</ListBucketResult>`);

export const failure = (code: string, status: number) =>
  new Response(`<Error><Code>${code}</Code><Message>No.</Message></Error>`, { status });

export const backupAt = (revision: number) =>
  `balsa-aa-01-000001-20260301T000000Z-r${revision}-i${revision}.backup`;

export const BACKUP = snapshotOf(foldOf(50)).bytes;
export const LATEST = `p/${backupAt(8)}`;

/** Sends the first bytes of a response, and then nothing. */
export const stalled = (start: string, status = 200) =>
  new Response(new ReadableStream({ start: (body) => body.enqueue(Buffer.from(start)) }), {
    status,
  });

const servers: Bun.Server<undefined>[] = [];
export const stopServers = () => Promise.all(servers.map((server) => server.stop(true)));

export function serve(
  respond: (request: Request, url: URL) => Response | Promise<Response>,
  tls?: Bun.TLSOptions,
) {
  const fetch = (request: Request) => respond(request, new URL(request.url));
  const server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch, ...(tls && { tls }) });
  servers.push(server);
  const variables = {
    S3_ENDPOINT: server.url.origin,
    S3_ACCESS_KEY_ID: "test-id",
    S3_SECRET_ACCESS_KEY: "test-secret",
  };
  const open = (extra = {}) =>
    new BackupBucket({ bucket: "b", path: "p" }, readS3Access({ ...variables, ...extra }));
  return { open, variables };
}
