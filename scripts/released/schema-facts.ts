/** Turns an OpenAPI document or a JSON Schema into the facts of a surface. */
import { OPERATION_KINDS } from "../../src/model/operation-kinds";
import { demand } from "./facts";

export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly const?: unknown;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
  readonly items?: Schema;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
}

interface Body {
  readonly required?: boolean;
  readonly content?: Readonly<Record<string, { readonly schema?: Schema }>>;
}

interface Operation {
  readonly operationId: string;
  readonly parameters: readonly { name: string; in: string; required?: boolean; schema: Schema }[];
  readonly requestBody?: Body;
  readonly responses: Readonly<Record<string, Body>>;
}

export interface OpenApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

/** An input may come to accept more. An output may come to have more fields, but no more types. */
type Direction = "input" | "output";

export function openApiFacts({ components, paths }: OpenApiDocument): string[] {
  const operations = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) =>
      operationFacts(`route ${method.toUpperCase()} ${path}`, operation),
    ),
  );
  const shared = Object.entries(components.schemas).flatMap(([name, schema]) =>
    schemaFacts(`schema ${name} `, schema, name === "Txn" ? "input" : "output"),
  );
  return [...operations, ...shared];
}

/** OpenAPI 3.1 omits the schema of raw bytes, which 3.0 describes as a string. */
const impliedSchema = (type: string): Schema =>
  type === "application/octet-stream" ? { type: "string" } : {};

function operationFacts(route: string, operation: Operation): string[] {
  const { operationId, parameters, requestBody, responses } = operation;
  const bodyFacts = (place: string, { content = {} }: Body, direction: Direction) =>
    Object.entries(content).flatMap(([type, { schema = impliedSchema(type) }]) =>
      schemaFacts(`${place} ${type.replace("application/", "")} `, schema, direction),
    );
  return [
    route,
    // Generated clients name their methods after it.
    `${route} has the ID ${operationId}`,
    ...parameters.flatMap(({ in: place, name, required, schema }) => [
      ...schemaFacts(`${route} ${place} ${name}`, schema, "input"),
      ...(required ? [demand(route, `requires ${place} ${name}`)] : []),
    ]),
    ...(requestBody?.required ? [demand(route, "requires a body")] : []),
    ...bodyFacts(`${route} body`, requestBody ?? {}, "input"),
    ...Object.entries(responses).flatMap(([status, response]) => [
      `${route} ${status}`,
      ...(Number(status) < 400 ? bodyFacts(`${route} ${status}`, response, "output") : []),
    ]),
  ];
}

/** The facts about the value at `path`, and about everything in it. */
export function schemaFacts(path: string, schema: Schema, direction: Direction): string[] {
  const { $ref, allOf = [], anyOf = [], items, oneOf = [], required = [], type = [] } = schema;
  const subject = path.trimEnd();
  const inside = (suffix: string, part: Schema) => schemaFacts(path + suffix, part, direction);
  const variants = [...anyOf, ...oneOf];
  const hasRivals = variants.filter(({ properties }) => properties).length > 1;
  const isInput = direction === "input";
  return [
    subject,
    ...($ref ? [`${subject} is ${$ref}`] : []),
    ...[type]
      .flat()
      .map((name) => (isInput ? `${subject} accepts ${name}` : demand(subject, `can be ${name}`))),
    ...(schema.enum ?? ("const" in schema ? [schema.const] : [])).map(
      (value) => `${subject} has the value ${JSON.stringify(value)}`,
    ),
    ...required.map((name) =>
      isInput ? demand(subject, `requires ${name}`) : `${path}.${name} is always present`,
    ),
    ...Object.entries(schema.properties ?? {}).flatMap(([name, part]) => inside(`.${name}`, part)),
    ...Object.values(schema.patternProperties ?? {}).flatMap((part) => inside(".*", part)),
    ...(items ? inside("[]", items) : []),
    ...allOf.flatMap((part) => inside("", part)),
    ...variants.flatMap((part) => inside(hasRivals ? variantName(part) : "", part)),
  ];
}

/**
 * The recorded operations of a transaction share one name, because their `key_encoding` looks like
 * a tag. Under that name, the required fields of a later operation would count as theirs.
 */
const EARLY_OPERATIONS = ["set", "touch", "increment", "delete", "delete_prefix", "get", "list"];
const LATER_OPERATIONS = Object.values(OPERATION_KINDS)
  .flatMap(({ names }): readonly string[] => names)
  .filter((name) => !EARLY_OPERATIONS.includes(name));

/** Names an object of a union by its tag, or else by its first field. */
function variantName({ properties = {} }: Schema): string {
  const [first = ""] = Object.keys(properties);
  if (LATER_OPERATIONS.includes(first)) return `{${first}}`;
  const tag = Object.values(properties).find((field) => typeof field.const === "string");
  return `{${tag?.const ?? first}}`;
}
