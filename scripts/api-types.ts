/**
 * Generates the declarations of `balsa/api`, the type for Elysia's Eden client, from the OpenAPI
 * document. The inferred type of the server would not do: its handlers return a plain `Response`,
 * it lacks the headers, and an application would have to compile the server's source.
 */
import { assert } from "../src/base/assert";
import { simulate } from "../src/simulation/index";
import { createFrontEnds } from "../src/simulation/node/front-ends";

interface Schema {
  readonly $ref?: string;
  readonly anyOf?: readonly Schema[];
  readonly const?: unknown;
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly items?: Schema;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly type?: string | readonly string[];
}

interface Body {
  readonly required?: boolean;
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
}

interface Operation {
  readonly summary?: string;
  readonly parameters: readonly { name: string; in: string; required: boolean; schema: Schema }[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body>>;
}

interface OpenApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const comment = (text: string | undefined): string =>
  text === undefined ? "" : `/** ${text.replaceAll("*/", "*\\/")} */\n`;

function schemaType(schema: Schema): string {
  const { $ref, anyOf, items = {}, patternProperties, properties, required = [], type } = schema;
  if ($ref !== undefined) return $ref.slice($ref.lastIndexOf("/") + 1);
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (schema.enum !== undefined) return schema.enum.map((one) => JSON.stringify(one)).join(" | ");
  if (anyOf !== undefined) {
    const parts = anyOf.map(schemaType);
    // A plain `string` would absorb the known values, which editors then could not suggest.
    const hasWords = parts.some((part) => part.startsWith('"'));
    return parts
      .map((part) => (hasWords && part === "string" ? "(string & {})" : part))
      .join(" | ");
  }
  if (typeof type === "object")
    return type.map((one) => schemaType({ ...schema, type: one })).join(" | ");
  if (type === "array") return `ReadonlyArray<${schemaType(items)}>`;
  if (type !== "object") return type === "integer" ? "number" : (type ?? "unknown");
  if (properties === undefined) {
    return `Record<string, ${schemaType(Object.values(patternProperties ?? {})[0] ?? {})}>`;
  }
  const fields = Object.entries(properties).map(([name, field]) => {
    const key = `${JSON.stringify(name)}${required.includes(name) ? "" : "?"}`;
    return `${comment(field.description)}${key}: ${schemaType(field)};\n`;
  });
  return `{\n${fields.join("")}}`;
}

/** What Eden makes of a response body that is not JSON. */
const MEDIA_TYPES: Readonly<Record<string, string>> = {
  "application/octet-stream": "ArrayBuffer",
  "text/event-stream": "AsyncGenerator<{ event: string; id?: number; data: unknown }, void>",
  // Eden parses a response of one line, and returns several lines as text.
  "application/x-ndjson": "unknown",
};

function bodyType({ content = {} }: Body): string {
  const types = Object.entries(content).map(
    ([name, { schema }]) => MEDIA_TYPES[name] ?? schemaType(schema),
  );
  return types.join(" | ") || "unknown";
}

/** Eden sends an `ArrayBuffer` as `{}`, so a request has no binary form. */
function requestBodyType({ content = {} }: Body): string {
  const { "application/octet-stream": _, ...others } = content;
  return bodyType({ content: others });
}

function operationType({ parameters, requestBody, responses }: Operation): string {
  const parametersIn = (location: string) => {
    const found = parameters.filter((parameter) => parameter.in === location);
    return schemaType({
      type: "object",
      properties: Object.fromEntries(found.map(({ name, schema }) => [name, schema])),
      required: found.filter(({ required }) => required).map(({ name }) => name),
    });
  };
  const body = requestBody ? requestBodyType(requestBody) : "null";
  const statuses = Object.entries(responses).map(([code, one]) => `${code}: ${bodyType(one)};\n`);
  return `{
body: ${body}${requestBody?.required ? "" : " | undefined"};
params: ${parametersIn("path")};
query: ${parametersIn("query")};
headers: ${parametersIn("header")} & Record<string, string | undefined>;
response: {\n${statuses.join("")}};
}`;
}

/** `keys` are the segments of the path, and then the method. */
interface Route {
  readonly keys: readonly string[];
  readonly operation: Operation;
}

function routeTree(routes: readonly Route[], depth: number): string {
  const members = [...Map.groupBy(routes, ({ keys }) => keys[depth])].map(([key, group]) => {
    const operation = group.find(({ keys }) => keys.length === depth + 1)?.operation;
    assert(operation === undefined || group.length === 1, `${key} is a method and a path`);
    const type = operation ? operationType(operation) : routeTree(group, depth + 1);
    return `${comment(operation?.summary)}"${key}": ${type};\n`;
  });
  return `{\n${members.join("")}}`;
}

/** Uses a simulated node, so that a build opens no port. */
async function readDocument(): Promise<OpenApiDocument> {
  const [node] = simulate({ nodes: 1, seed: 1 }).cluster.nodes;
  assert(node !== undefined, "the cluster has a node");
  const { api } = createFrontEnds(node, { onInternalError: console.error });
  const response = await api.handle(new Request("http://localhost/openapi/json"));
  return (await response.json()) as OpenApiDocument;
}

/** Returns the content of `dist/api/index.d.ts`. */
export async function apiTypes(): Promise<string> {
  const { components, paths } = await readDocument();
  const routes = Object.entries(paths).flatMap(([path, operations]) => {
    // Eden would take `api.get({ key })` for a request to `/`.
    if (path === "/get/{key}") return [];
    const segments = path
      .replaceAll(/\{(\w+)\}/g, ":$1")
      .split("/")
      .slice(1);
    // Web pages declare no content, and are left out.
    return Object.entries(operations)
      .filter(([, { responses }]) => responses[200] === undefined || responses[200].content)
      .map(([method, operation]) => ({ keys: [...segments, method], operation }));
  });
  const named = Object.entries(components.schemas).map(
    ([name, schema]) =>
      `${comment(schema.description)}export type ${name} = ${schemaType(schema)};\n`,
  );
  return `import type { treaty } from "@elysiajs/eden";
/** The application's own Elysia. Eden would reject the class of another version. */
type Elysia = Exclude<Parameters<typeof treaty>[0], string>;
/** The HTTP API of a node, for \`treaty<Api>(url)\`. */
export interface Api extends Elysia {
"~Routes": ${routeTree(routes, 0)};
}
${named.join("")}export {};
`;
}
