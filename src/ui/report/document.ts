/** Renders a report as one HTML document that loads nothing. */
import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import type { PageContent } from "./page-content";

export interface PageFiles {
  readonly script: string;
  readonly style: string;
  /** The web worker that lays out statecharts. */
  readonly layoutWorker: Uint8Array;
  /** The license notices of the libraries in these files. */
  readonly notices: string;
}

const escapeHtml = (text: string): string =>
  text.replaceAll(/[&<>"]/g, (found) => `&#${found.charCodeAt(0)};`);

/** Without `<`, no text can end the element or open a comment in it. */
const toScriptJson = (value: unknown): string => JSON.stringify(value).replaceAll("<", "\\u003c");

const hashSource = (text: string): string =>
  `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

export function renderDocument(content: PageContent, files: PageFiles): string {
  const { layoutWorker, style } = files;
  // These can occur only in literals, where the escape means the same.
  const script = files.script.replaceAll(/<(?=\/script|!--)/gi, "\\x3c");
  const policy = [
    "default-src 'none'",
    `script-src ${hashSource(script)}`,
    `style-src ${hashSource(style)}`,
    "worker-src blob:",
    "base-uri 'none'",
    "form-action 'none'",
  ].join("; ");
  const { caveats, sentences } = content.story;
  const paragraphs = [...sentences, ...caveats].map((text) => `<p>${escapeHtml(text)}</p>`);
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>Incident report ${new Date(content.data.to_ms).toISOString().slice(0, 10)} · Balsa</title>
</head>
<body>
<noscript>
<h1>Incident report</h1>
${paragraphs.join("\n")}
<p>The timeline and the other records need JavaScript.</p>
</noscript>
<div id="page"></div>
<script type="application/json" id="content">${toScriptJson(content)}</script>
<script type="text/plain" id="layout-worker">${gzipSync(layoutWorker).toString("base64")}</script>
<style>${style}</style>
<script type="module">${script}</script>
<template id="third-party-notices">
${escapeHtml(files.notices)}</template>
</body>
</html>
`;
}
