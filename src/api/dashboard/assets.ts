/** The files of the page, and its HTML. */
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
export interface Assets {
  readonly script: Asset;
  readonly style: Asset;
  /** Lays charts out, in a thread of its own. */
  readonly layoutWorker: Asset;
  /** Holds the nodes' live streams for all tabs. */
  readonly streamWorker: Asset;
  readonly icon: Asset;
}

/** The files that the API serves. They are an input, because only Bun can bundle and read them. */
export interface StaticFiles {
  /** **Errors**: the page does not build. */
  dashboard(): Promise<Assets>;
  /** A file of the package `swagger-ui-dist`. */
  swagger(name: string): Blob;
}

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
