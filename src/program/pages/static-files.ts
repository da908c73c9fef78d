/**
 * Builds the dashboard, the playground and the report's page, and finds the files of Swagger UI, in
 * the package, in the binary or in an application's bundle. A page is built for its first request.
 * The bundler reads its sources as text, so none of its code runs in this process.
 */
import { existsSync } from "node:fs";
import { join, parse } from "node:path";
import { promisify } from "node:util";
import { gzip } from "node:zlib";
import {
  type Asset,
  type Assets,
  PLAYGROUND_PATH,
  type Playground,
  type StaticFiles,
} from "../../api/rest/dashboard/assets";
import { IS_NATIVE } from "../process/version";
import { LicenseNotices } from "./license-notices";

const HASH_LENGTH = 16;
const LAYOUT_WORKER = "elkjs/lib/elk-worker.min.js";

function inSource(page: string, file: string): string {
  // Tells the native compiler that these files are not needed: a binary embeds the built pages.
  if (IS_NATIVE) throw new Error(`the binary does not contain ${page}/${file}`);
  return join(import.meta.dir, "../../ui", page, file);
}

const compress = promisify(gzip);
const inPage = (file: string): string => inSource("dashboard", file);
const inPlayground = (file: string): string => inSource("playground", file);
const resolvePackageFile = (file: string): string => Bun.fileURLToPath(import.meta.resolve(file));
const inSwagger = (file: string): string => resolvePackageFile(`swagger-ui-dist/${file}`);

type Bytes = Uint8Array<ArrayBuffer>;

/** Builds on the first call and keeps the result. After a failure, the next call tries again. */
function onFirstUse<Page>(build: () => Promise<Page>): () => Promise<Page> {
  let building: Promise<Page> | null = null;
  return () => {
    building ??= build().catch((error: unknown) => {
      building = null;
      throw error;
    });
    return building;
  };
}

export const staticFiles: StaticFiles = {
  dashboard: onFirstUse(buildDashboard),
  playground: onFirstUse(buildPlayground),
  swagger: (name) => findEmbeddedFile(name) ?? Bun.file(inSwagger(name)),
};

async function buildDashboard(): Promise<Assets> {
  const isBuilt = findEmbeddedFile("page.js") !== undefined;
  const files = isBuilt ? await embeddedFiles() : await pageFiles();
  const [script, style, layoutWorker, streamWorker, icon] = await Promise.all([
    asset("page.js", files["page.js"]),
    asset("page.css", files["page.css"]),
    asset("layout.js", files["layout.js"]),
    asset("streams.js", files["streams.js"]),
    asset("icon.svg", files["icon.svg"]),
  ]);
  return { script, style, layoutWorker, streamWorker, icon };
}

const FILES = ["page.js", "page.css", "layout.js", "streams.js", "icon.svg"] as const;
type PageFiles = Readonly<Record<(typeof FILES)[number], Bytes>>;

/** The texts of `allPageFiles`, by name. */
type BundledPages = Readonly<Record<string, string>>;
let loadBundledPages = (): BundledPages => ({});

/** Sets where the pages come from if this module has been bundled into an application. */
export function useBundledPages(load: () => BundledPages): void {
  if (!existsSync(inPage("live/stream-worker.ts"))) loadBundledPages = load;
}

/** Returns a file of the binary or of an application's bundle, or undefined outside them. */
function findEmbeddedFile(name: string): Blob | undefined {
  const text = loadBundledPages()[name];
  if (text !== undefined) return new Blob([text]);
  return Bun.embeddedFiles.find((file) => "name" in file && file.name === `${name}.embedded`);
}

/** Builds every file that a node serves, under the names that `findEmbeddedFile` looks for. */
export async function allPageFiles(
  notices: LicenseNotices,
): Promise<[name: string, content: Bytes][]> {
  const files = Object.entries({
    ...(await pageFiles(notices)),
    ...(await playgroundFiles(notices)),
  });
  for (const name of ["swagger-ui-bundle.js", "swagger-ui.css"]) {
    notices.addFile(inSwagger(name));
    files.push([name, await staticFiles.swagger(name).bytes()]);
  }
  return files;
}

async function embeddedFiles(): Promise<PageFiles> {
  const pairs = FILES.map(async (name) => [name, await findEmbeddedFile(name)?.bytes()] as const);
  return Object.fromEntries(await Promise.all(pairs)) as PageFiles;
}

/** Bundles the dashboard from its sources. */
async function pageFiles(notices?: LicenseNotices): Promise<PageFiles> {
  // Resolved first, because throwing after a bundle has started would leave its promise unhandled.
  const workerPath = resolvePackageFile(LAYOUT_WORKER);
  const [script, style, streams, worker, icon] = await Promise.all([
    compile(inPage("page.tsx"), notices),
    compile(inPage("page.css"), notices),
    compile(inPage("live/stream-worker.ts"), notices),
    compile(workerPath, notices),
    compile(inPage("icon.svg"), notices),
  ]);
  return {
    "page.js": script,
    "page.css": style,
    "layout.js": worker,
    "streams.js": streams,
    "icon.svg": icon,
  };
}

/** Returns the files of the report's page, under the names that the binary looks for. */
export async function reportFiles(notices = new LicenseNotices()) {
  const read = (name: string, source: string): Promise<Bytes> =>
    findEmbeddedFile(name)?.bytes() ?? compile(inSource("report/page", source), notices);
  const [script, style] = await Promise.all([
    read("report.js", "page.tsx"),
    read("report.css", "page.css"),
  ]);
  const renderNotices = (): Bytes => {
    notices.addFile(resolvePackageFile(LAYOUT_WORKER));
    return new TextEncoder().encode(notices.render());
  };
  const licenses = (await findEmbeddedFile("report-notices.txt")?.bytes()) ?? renderNotices();
  return { "report.js": script, "report.css": style, "report-notices.txt": licenses };
}

/** Returns the web worker that lays out statecharts. */
export const layoutWorkerFile = (): Promise<Bytes> =>
  findEmbeddedFile("layout.js")?.bytes() ?? compile(resolvePackageFile(LAYOUT_WORKER));

const PLAYGROUND_DOCUMENT = "index.html";
/** An attribute of the playground's HTML that names a source file or a file of a package. */
const REFERENCE = /(?<=\s(?:src|href|data-[a-z-]+-worker)=")[\w./-]+\.(?:tsx?|js|css|svg)(?=")/g;

/** Returns `page.js` for `./page.tsx`. */
const outputName = (reference: string): string => parse(reference).base.replace(/\.tsx?$/, ".js");
const embeddedName = (reference: string): string => `playground-${outputName(reference)}`;

/** Returns the playground's HTML or a file that it names, compiled for the browser. */
async function readPlaygroundFile(reference: string, notices?: LicenseNotices): Promise<Bytes> {
  const embedded = findEmbeddedFile(embeddedName(reference));
  if (embedded !== undefined) return embedded.bytes();
  const isOwn = reference.startsWith(".") || !reference.includes("/");
  // Elysia parses the source text of the routes, and fails on minified code.
  const minify = reference.endsWith(".css");
  return compile(isOwn ? inPlayground(reference) : resolvePackageFile(reference), notices, minify);
}

async function readPlaygroundDocument() {
  const html = new TextDecoder().decode(await readPlaygroundFile(PLAYGROUND_DOCUMENT));
  return { html, references: [...new Set(html.match(REFERENCE))] };
}

/** Bundles the playground from its sources, under the names that the binary looks for. */
async function playgroundFiles(notices: LicenseNotices): Promise<Readonly<Record<string, Bytes>>> {
  const { references } = await readPlaygroundDocument();
  const pairs = [PLAYGROUND_DOCUMENT, ...references].map(
    async (reference) =>
      [embeddedName(reference), await readPlaygroundFile(reference, notices)] as const,
  );
  return Object.fromEntries(await Promise.all(pairs));
}

export async function buildPlayground(notices?: LicenseNotices): Promise<Playground> {
  const { html, references } = await readPlaygroundDocument();
  const pairs = references.map(async (reference) => {
    const built = await asset(outputName(reference), await readPlaygroundFile(reference, notices));
    return [reference, built] as const;
  });
  const assets = new Map(await Promise.all(pairs));
  const toUrl = (reference: string) => `.${PLAYGROUND_PATH}/${assets.get(reference)?.name}`;
  return { document: html.replace(REFERENCE, toUrl), assets: [...assets.values()] };
}

/** Bundles TypeScript and CSS for the browser, and returns other files unchanged. */
async function compile(path: string, notices?: LicenseNotices, minify = true): Promise<Bytes> {
  notices?.addFile(path);
  if (!/\.(?:tsx?|css)$/.test(path)) return Bun.file(path).bytes();
  const { metafile, outputs } = await Bun.build({
    entrypoints: [path],
    target: "browser",
    minify,
    metafile: notices !== undefined,
    jsx: { runtime: "automatic", importSource: "preact", development: false },
  });
  notices?.addBundle(metafile);
  const [output, ...others] = outputs;
  if (output === undefined || others.length > 0) throw new Error(`${path} must build one file`);
  return new Uint8Array(await output.arrayBuffer());
}

const TYPES: Readonly<Record<string, string>> = {
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

/** Compresses a file, and inserts a hash of its content before the extension of its name. */
async function asset(file: string, plain: Bytes): Promise<Asset> {
  const hash = Bun.CryptoHasher.hash("sha256", plain, "hex").slice(0, HASH_LENGTH);
  const { ext, name } = parse(file);
  return {
    name: `${name}-${hash}${ext}`,
    type: TYPES[ext] ?? "application/octet-stream",
    plain,
    gzipped: new Uint8Array(await compress(plain)),
    hash,
  };
}
