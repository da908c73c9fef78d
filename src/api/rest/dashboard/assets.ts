/** The static files, HTML documents and content security policies of the web pages. */
import type { Address } from "../../../model/types";

/** A static file of a page. Its name contains a hash of its content. */
export interface Asset {
  /** Such as `page-1f0c….js`. */
  readonly name: string;
  readonly type: string;
  readonly plain: Uint8Array<ArrayBuffer>;
  readonly gzipped: Uint8Array<ArrayBuffer>;
  /** Hash of the content, without quotes. */
  readonly hash: string;
}

export interface Assets {
  readonly script: Asset;
  readonly style: Asset;
  /** The web worker that computes chart layouts. */
  readonly layoutWorker: Asset;
  /** The shared worker that holds the nodes' live streams for all tabs. */
  readonly streamWorker: Asset;
  readonly icon: Asset;
}

/** The playground, which runs a simulated cluster in the browser and needs only these files. */
export interface Playground {
  /** The HTML. It refers to each asset by the relative URL `playground/NAME`. */
  readonly document: string;
  readonly assets: readonly Asset[];
}

/** The files that the API serves. They are passed in because only Bun can bundle and read them. */
export interface StaticFiles {
  /** Rejects if the dashboard fails to build. */
  dashboard(): Promise<Assets>;
  /** Rejects if the playground fails to build. */
  playground(): Promise<Playground>;
  /** A file of the package `swagger-ui-dist`. */
  swagger(name: string): Blob;
}

/** The URL path under which assets are served. */
export const ASSET_PATH = "/dashboard/";
/** The URL path of the playground's document, and the folder of its assets. */
export const PLAYGROUND_PATH = "/playground";

/** Matches addresses that a content security policy can express, which excludes IPv6. */
const HOST_SOURCE = /^[A-Za-z0-9.-]+:\d{1,5}$/;

/** The members' addresses that the page may connect to. */
export const connectableAddresses = (announced: readonly Address[]): readonly Address[] =>
  [...new Set(announced)].filter((address) => HOST_SOURCE.test(address)).sort();

/** Returns a policy that allows nothing but the page's own files and the given sources. */
const contentPolicy = (scripts: readonly string[], connections: readonly string[]): string =>
  [
    "default-src 'none'",
    ["script-src 'self'", ...scripts].join(" "),
    "worker-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    ["connect-src", ...connections].join(" "),
    "base-uri 'none'",
    "form-action 'none'",
  ].join("; ");

/** The dashboard may connect to the members. */
export const pagePolicy = (members: readonly Address[]): string =>
  contentPolicy([], ["'self'", ...members]);

/**
 * The playground may connect to nothing, not even to the node that served it. It runs the API's
 * routes, which Elysia and TypeBox compile with `new Function`.
 */
export const PLAYGROUND_POLICY = contentPolicy(["'unsafe-eval'"], ["'none'"]);

/** Renders the HTML. The addresses need no escaping because they match `HOST_SOURCE`. */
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
<div id="page"><p class="loading" role="status">Loading the dashboard…</p></div>
</body>
</html>
`;
