/** Builds the dashboard and finds the files of Swagger UI, in the package or in the binary. */
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { Asset, Assets, StaticFiles } from "../api/dashboard/assets";

const SCRIPT_TYPE = "text/javascript; charset=utf-8";
const HASH_LENGTH = 16;

const compress = promisify(gzip);
const inPage = (file: string): string =>
  Bun.fileURLToPath(import.meta.resolve(`../dashboard/${file}`));
const resolvePackageFile = (file: string): string => Bun.fileURLToPath(import.meta.resolve(file));

let building: Promise<Assets> | null = null;

export const staticFiles: StaticFiles = {
  /** Builds the page for the first request. After a failure, the next request tries again. */
  dashboard() {
    building ??= build().catch((error: unknown) => {
      building = null;
      throw error;
    });
    return building;
  },
  swagger: (name) =>
    findEmbeddedFile(name) ?? Bun.file(resolvePackageFile(`swagger-ui-dist/${name}`)),
};

async function build(): Promise<Assets> {
  const isBuilt = findEmbeddedFile("page.js") !== undefined;
  const files = isBuilt ? await embeddedFiles() : await pageFiles();
  const [script, style, layoutWorker, streamWorker, icon] = await Promise.all([
    asset("page", "js", files["page.js"]),
    asset("page", "css", files["page.css"]),
    asset("layout", "js", files["layout.js"]),
    asset("streams", "js", files["streams.js"]),
    asset("icon", "svg", files["icon.svg"]),
  ]);
  return { script, style, layoutWorker, streamWorker, icon };
}

const FILES = ["page.js", "page.css", "layout.js", "streams.js", "icon.svg"] as const;
type PageFiles = Readonly<Record<(typeof FILES)[number], Uint8Array<ArrayBuffer>>>;

/** Returns a file that `npm run build:binary` embedded, or undefined outside the binary. */
const findEmbeddedFile = (name: string): Blob | undefined =>
  Bun.embeddedFiles.find((file) => "name" in file && file.name === `${name}.embedded`);

async function embeddedFiles(): Promise<PageFiles> {
  const pairs = FILES.map(async (name) => [name, await findEmbeddedFile(name)?.bytes()] as const);
  return Object.fromEntries(await Promise.all(pairs)) as PageFiles;
}

/** Bundles the page from its sources. */
export async function pageFiles(): Promise<PageFiles> {
  // Resolved first, because throwing after a bundle has started would leave its promise unhandled.
  const workerPath = resolvePackageFile("elkjs/lib/elk-worker.min.js");
  const [page, streams, worker, icon] = await Promise.all([
    bundle("page.tsx", "page.css"),
    bundle("live/stream-worker.ts"),
    Bun.file(workerPath).bytes(),
    Bun.file(inPage("icon.svg")).bytes(),
  ]);
  return {
    "page.js": page.js,
    "page.css": page.css,
    "layout.js": worker,
    "streams.js": streams.js,
    "icon.svg": icon,
  };
}

async function bundle(...entries: readonly string[]) {
  const { outputs } = await Bun.build({
    entrypoints: entries.map(inPage),
    target: "browser",
    minify: true,
    jsx: { runtime: "automatic", importSource: "preact", development: false },
  });
  const readOutput = async (extension: string) =>
    new Uint8Array(
      (await outputs.find(({ path }) => path.endsWith(extension))?.arrayBuffer()) ?? [],
    );
  return { js: await readOutput(".js"), css: await readOutput(".css") };
}

const TYPES = { js: SCRIPT_TYPE, css: "text/css; charset=utf-8", svg: "image/svg+xml" } as const;

async function asset(
  baseName: string,
  extension: keyof typeof TYPES,
  plain: Uint8Array<ArrayBuffer>,
): Promise<Asset> {
  const hash = Bun.CryptoHasher.hash("sha256", plain, "hex").slice(0, HASH_LENGTH);
  return {
    name: `${baseName}-${hash}.${extension}`,
    type: TYPES[extension],
    plain,
    gzipped: new Uint8Array(await compress(plain)),
    hash,
  };
}
