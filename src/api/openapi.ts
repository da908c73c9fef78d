/**
 * The OpenAPI document, generated from the schemas of the routes, and the page that shows it. The
 * page works offline; its content security policy forbids requests to other hosts.
 */
import { toOpenAPISchema } from "@elysiajs/openapi/openapi";
import type { TSchema } from "@sinclair/typebox";
import { type AnyElysia, Elysia } from "elysia";
import { IDEMPOTENCY_KEY_PATTERN } from "../service/validation";
import type { StaticFiles } from "./dashboard/assets";
import { nothingAt } from "./http/problem";
import type { Replies } from "./http/replies";
import { IF_MATCH_PATTERN, IF_NONE_MATCH_PATTERN } from "./http/requests";
import { WatchedRevision } from "./keys/history-schemas";
import { TxnDescription } from "./keys/txn-schemas";
import { NoQuery } from "./request-schemas";
import { Problem } from "./schemas";

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

const PAGE = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Balsa: the HTTP interface</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="/openapi/page.css">
</head>
<body>
<div id="page"></div>
<script src="/openapi/bundle.js"></script>
<script src="/openapi/page.js"></script>
</body>
</html>
`;
const START = `SwaggerUIBundle({
  url: "/openapi/json",
  dom_id: "#page",
  deepLinking: true,
  validatorUrl: null,
});
`;

/** Describes the routes that `app` has when the document is first asked for. */
export function openApiRoutes(app: AnyElysia, replies: Replies, files: StaticFiles | undefined) {
  const swaggerFile = (name: string): Blob => {
    if (files === undefined) throw nothingAt(`/openapi/${name}`);
    return files.swagger(name);
  };
  let document: string | null = null;
  const headers = { "Content-Security-Policy": POLICY, "X-Content-Type-Options": "nosniff" };
  const script = { type: "text/javascript; charset=utf-8", headers };
  const hidden = { query: NoQuery, detail: { hide: true } };
  return new Elysia({ normalize: false })
    .get("/openapi", () => replies.body(PAGE, { type: "text/html; charset=utf-8", headers }), {
      query: NoQuery,
      detail: { summary: "This description, as a page", tags: ["Health"] },
    })
    .get(
      "/openapi/json",
      () => {
        document ??= JSON.stringify(describe(app), withoutErrors);
        return replies.json(document);
      },
      { query: NoQuery, detail: { summary: "This description", tags: ["Health"] } },
    )
    .get("/openapi/page.js", () => replies.body(START, script), hidden)
    .get(
      "/openapi/bundle.js",
      () => replies.body(swaggerFile("swagger-ui-bundle.js"), script),
      hidden,
    )
    .get(
      "/openapi/page.css",
      () => replies.body(swaggerFile("swagger-ui.css"), { type: "text/css", headers }),
      hidden,
    );
}

/** Drops the schemas' `error`, which belongs to Elysia and not to JSON Schema. */
const withoutErrors = (name: string, value: unknown): unknown =>
  name === "error" && typeof value === "string" ? undefined : value;

interface ParameterSchema {
  /** Of a number's text. */
  readonly minimum?: number;
  /** Whether a query may give it more than once. */
  readonly isRepeated?: boolean;
}
/** A generated operation, as far as it is completed here. */
interface Operation {
  readonly parameters?: readonly { readonly schema: ParameterSchema }[];
  readonly responses?: Readonly<Record<string, { readonly description?: string }>>;
}

/** Generates the document, and adds what the code checks without a schema. */
function describe(app: AnyElysia) {
  const { paths, components } = toOpenAPISchema(app);
  for (const { hooks, method, path } of app.routes) {
    const name = method.toLowerCase();
    const operations: Record<string, unknown> = paths[path.replaceAll(/:(\w+)/g, "{$1}")] ?? {};
    const operation = operations[name];
    if (operation) operations[name] = complete(operation, hooks.body);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Balsa",
      version: "1",
      description:
        "A distributed key-value store with Raft consensus. Every node takes every request. " +
        "Every answer carries `X-Balsa-Cluster`, `X-Balsa-Node` and, where known, " +
        "`X-Balsa-Leader`, `X-Balsa-Term` and `X-Balsa-Revision`.",
    },
    servers: [{ url: "/" }],
    // Once accounts are enabled; until then none is needed.
    security: [{}, { token: [] }, { password: [] }],
    tags: [
      { name: "Keys", description: "Keys and their values." },
      { name: "Coordination", description: "What lasts while somebody keeps it up." },
      { name: "Cluster", description: "The nodes and their log." },
      { name: "Access", description: "Accounts, and what they may do." },
      { name: "Inspection", description: "What a node's machines do, and why." },
      { name: "Health", description: "What watches over a node." },
    ],
    paths,
    components: {
      ...components,
      securitySchemes: {
        token: { type: "http", scheme: "bearer" },
        password: { type: "http", scheme: "basic" },
      },
      schemas: { ...components.schemas, Problem, Txn: TxnDescription, WatchedRevision },
    },
  };
}

const PROBLEM = {
  "application/problem+json": { schema: { $ref: "#/components/schemas/Problem" } },
};
const CONDITION_HEADERS = [
  header("If-Match", IF_MATCH_PATTERN, "Only if one of these is the key's `ETag`; `*`: any."),
  header("If-None-Match", IF_NONE_MATCH_PATTERN, "Only if none of these is; `*`: no such key."),
];
const RETRIED = header(
  "Idempotency-Key",
  IDEMPOTENCY_KEY_PATTERN,
  "Makes a retry safe, on any node.",
);
const HELD = header("If-None-Match", ".", "Answers 304 if one of these tags is the key's `ETag`.");

function header(name: string, pattern: string, description: string) {
  return { name, in: "header", required: false, description, schema: { type: "string", pattern } };
}

/** What a parameter is: schemas of paths and queries describe its text. */
function plain({ isRepeated, ...schema }: ParameterSchema): object {
  if (isRepeated) return { type: "array", items: schema };
  return schema.minimum === undefined ? schema : { ...schema, type: "integer" };
}

function complete(operation: Operation, body: TSchema | undefined) {
  const { parameters = [], responses = { 200: {} } } = operation;
  const headers = [
    ...("412" in responses ? CONDITION_HEADERS : []),
    ...("422" in responses ? [RETRIED] : []),
    ...("304" in responses ? [HELD] : []),
  ];
  return {
    ...operation,
    parameters: [
      ...parameters.map(({ schema, ...parameter }) => ({ ...parameter, schema: plain(schema) })),
      ...headers,
    ],
    // The generator leaves out bodies that a custom parser reads. One with a default is optional.
    ...(body && {
      requestBody: {
        required: body.default === undefined,
        content: { "application/json": { schema: body } },
      },
    }),
    responses: Object.fromEntries(
      Object.entries(responses).map(([status, response]) => [status, answer(status, response)]),
    ),
  };
}

function answer(status: string, response: { readonly description?: string }) {
  if (status === "304") return { description: response.description };
  if (Number(status) < 400) return { description: "As asked.", ...response };
  return { description: `A problem of status ${status}.`, content: PROBLEM };
}
