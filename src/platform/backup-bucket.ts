/** Backups in an S3 bucket, through Bun's client. */
import { S3Client, type S3Options } from "bun";
import type { BackupTarget } from "../actors/backups/backup-target";

/** The parts of `s3://bucket/path`. The path has no leading slash. */
export interface S3Location {
  readonly bucket: string;
  readonly path: string;
}

/** An upload has at most 10,000 parts, so a backup can have 78 GiB. It buffers about 24 MiB. */
const UPLOAD = { type: "application/octet-stream", partSize: 8 * 1024 * 1024, queueSize: 2 };

export class BackupBucket implements BackupTarget {
  readonly location: string;
  readonly #client: S3Client;
  /** Empty, or ends with a slash. */
  readonly #folder: string;

  constructor({ bucket, path }: S3Location, access: S3Options) {
    this.#client = new S3Client({ ...access, bucket });
    this.#folder = path === "" || path.endsWith("/") ? path : `${path}/`;
    this.location = `s3://${bucket}/${this.#folder}`;
  }

  async list(prefix: string): Promise<readonly string[]> {
    const names: string[] = [];
    let continuationToken: string | undefined;
    do {
      const query = {
        prefix: this.#folder + prefix,
        ...(continuationToken && { continuationToken }),
      };
      const page = await withErrorCode(this.#client.list(query));
      for (const { key } of page.contents ?? []) names.push(key.slice(this.#folder.length));
      continuationToken = page.isTruncated ? page.nextContinuationToken : undefined;
    } while (continuationToken !== undefined);
    return names;
  }

  /** Bun aborts the upload if the stream fails, and S3 shows an object only once it is complete. */
  async upload(name: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const key = this.#folder + name;
    const iterator = chunks[Symbol.asyncIterator]();
    let sentBytes = 0;
    const body = new ReadableStream<Uint8Array>({
      async pull(controller) {
        const next = await iterator.next();
        if (next.done) return controller.close();
        sentBytes += next.value.length;
        controller.enqueue(next.value);
      },
    });
    await withErrorCode(this.#client.write(key, new Response(body), UPLOAD));
    const { size } = await withErrorCode(this.#client.stat(key));
    if (size === sentBytes) return;
    await this.remove(name);
    throw new Error(`the bucket has stored ${size} of ${sentBytes} bytes`);
  }

  remove(name: string): Promise<void> {
    return withErrorCode(this.#client.delete(this.#folder + name));
  }
}

/** Yields the bytes of an object. `onSize` is called first. */
export async function* downloadObject(
  { bucket, path }: S3Location,
  access: S3Options,
  onSize: (bytes: number) => void,
): AsyncGenerator<Uint8Array, void> {
  const object = new S3Client({ ...access, bucket }).file(path);
  try {
    onSize((await object.stat()).size);
    yield* object.stream();
  } catch (error) {
    throw describeError(error);
  }
}

const withErrorCode = <Result>(call: Promise<Result>): Promise<Result> =>
  call.catch((error: unknown) => Promise.reject(describeError(error)));

/** Bun names the cause of a network error, such as `ConnectionRefused`, only in its code. */
const describeError = (error: unknown): unknown =>
  error instanceof Error && "code" in error
    ? new Error(`S3 error ${error.code}: ${error.message}`, { cause: error })
    : error;
