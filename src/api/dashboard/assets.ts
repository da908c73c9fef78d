/** The files of the page, and its HTML. */
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import type { Address } from "../../model/types";

/** One file of the page, under a name that changes with its content. */
export interface Asset {
  /** Such as `page-1f0c….js`. */
  readonly name: string;
  readonly type: string;
  readonly plain: Uint8Array<ArrayBuffer>;
  readonly gzipped: Uint8Array<ArrayBuffer>;
  /** Of the content, without quotes. */
  readonly hash: string;
}

/** The files of the page, by what they do. */
interface Assets {
  readonly script: Asset;
  readonly style: Asset;
  /** Lays charts out, in a thread of its own. */
  readonly layoutWorker: Asset;
  /** Holds the nodes' live streams for all tabs. */
  readonly streamWorker: Asset;
  readonly icon: Asset;
}

const SCRIPT_TYPE = "text/javascript; charset=utf-8";
const HASH_LENGTH = 16;

const compress = promisify(gzip);
const inPage = (file: string): string =>
  Bun.fileURLToPath(import.meta.resolve(`../../dashboard/${file}`));
const packaged = (file: string): string => Bun.fileURLToPath(import.meta.resolve(file));

/** Builds the page at the first request. */
export class PageAssets {
  private building: Promise<Assets> | null = null;

  /** **Errors**: the page does not build. The next call tries again. */
  load(): Promise<Assets> {
    this.building ??= build().catch((error: unknown) => {
      this.building = null;
      throw error;
    });
    return this.building;
  }

  /** The file with this name; null if there is none in this version. */
  async find(name: string): Promise<Asset | null> {
    return Object.values(await this.load()).find((asset: Asset) => asset.name === name) ?? null;
  }
}

async function build(): Promise<Assets> {
  const isBuilt = embedded("page.js") !== undefined;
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

/** A file that `npm run build:binary` put into this program; undefined outside of one. */
export const embedded = (name: string): Blob | undefined =>
  Bun.embeddedFiles.find((file) => "name" in file && file.name === `${name}.embedded`);

async function embeddedFiles(): Promise<PageFiles> {
  const pairs = FILES.map(async (name) => [name, await embedded(name)?.bytes()] as const);
  return Object.fromEntries(await Promise.all(pairs)) as PageFiles;
}

/** Bundles the page from its sources. */
export async function pageFiles(): Promise<PageFiles> {
  // Looked up first: a failure beside a bundle under way would leave that without a listener.
  const workerPath = packaged("elkjs/lib/elk-worker.min.js");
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
  const bytesOf = async (extension: string) =>
    new Uint8Array(
      (await outputs.find(({ path }) => path.endsWith(extension))?.arrayBuffer()) ?? [],
    );
  return { js: await bytesOf(".js"), css: await bytesOf(".css") };
}

const TYPES = { js: SCRIPT_TYPE, css: "text/css; charset=utf-8", svg: "image/svg+xml" } as const;

async function asset(
  concept: string,
  extension: keyof typeof TYPES,
  plain: Uint8Array<ArrayBuffer>,
): Promise<Asset> {
  const hash = hashOf(plain);
  return {
    name: `${concept}-${hash}.${extension}`,
    type: TYPES[extension],
    plain,
    gzipped: new Uint8Array(await compress(plain)),
    hash,
  };
}

/** The hash that identifies a content. */
export const hashOf = (content: string | Uint8Array): string =>
  new Bun.CryptoHasher("sha256").update(content).digest("hex").slice(0, HASH_LENGTH);

/** Where the assets are, under the content's own name. */
export const ASSET_PATH = "/dashboard/";

/** An address that a policy can name. It cannot name an IPv6 address. */
const HOST_SOURCE = /^[A-Za-z0-9.-]+:\d{1,5}$/;

/** The members' addresses that the page may connect to. */
export const reachableFrom = (announced: readonly Address[]): readonly Address[] =>
  [...new Set(announced)].filter((address) => HOST_SOURCE.test(address)).sort();

/** Allows connections to the members, and the page's own code, only. */
export const pagePolicy = (members: readonly Address[]): string =>
  [
    "default-src 'none'",
    "script-src 'self'",
    "worker-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    ["connect-src 'self'", ...members].join(" "),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ");

/** The addresses need no escaping: see `HOST_SOURCE`. */
export const pageDocument = (
  { icon, layoutWorker, script, streamWorker, style }: Assets,
  members: readonly Address[],
): string => `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Balsa</title>
<link rel="icon" type="image/svg+xml" href="${ASSET_PATH}${icon.name}">
<link rel="stylesheet" href="${ASSET_PATH}${style.name}">
<script type="module" src="${ASSET_PATH}${script.name}"></script>
</head>
<body data-members="${members.join(" ")}"
  data-layout-worker="${ASSET_PATH}${layoutWorker.name}"
  data-stream-worker="${ASSET_PATH}${streamWorker.name}">
<noscript>This page needs JavaScript; /cluster/status and /v1/why do not.</noscript>
<div id="page"></div>
</body>
</html>
`;
