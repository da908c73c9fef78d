/** The table of the client's calls, from their signatures and doc comments. */
import { join } from "node:path";
import type { ClassMethod, Node, TSDeclareMethod } from "@babel/types";
import { code, type Row, table } from "./markdown";
import { docComment, findDeclaration, nameOf, readSource } from "./source";

/** The title of each group, its file in `src/client`, its class, and the prefix of its calls. */
const GROUPS = [
  ["Keys", "namespace.ts", "Namespace", ""],
  ["Coordination and administration", "client.ts", "Client", ""],
  ["Leases that you renew yourself", "coordination/leases.ts", "Leases", "leases."],
  ["Members", "admin/members.ts", "Members", "members."],
  ["Accounts", "admin/accounts.ts", "Accounts", "accounts."],
  ["Inspection", "admin/inspection.ts", "Inspection", "inspection."],
] as const;

/** The parameters that are shown as their fields. */
const EXPANDED: readonly string[] = ["options", "account", "rights", "txn"];
/** Every call has these options. */
const COMMON: readonly string[] = ["timeoutMs", "signal"];

interface Field {
  readonly name: string;
  readonly isOptional: boolean;
}

/** Follows the imports of a file to the one that declares a type. */
function findTypeFile(name: string, path: string): string {
  const imported = new RegExp(`^(?:im|ex)port [^;]*\\b${name}\\b[^;]* from "(.+)";`, "m");
  const [, from] = imported.exec(readSource(path)) ?? [];
  return from === undefined ? path : findTypeFile(name, join(path, "..", `${from}.ts`));
}

/** The fields of a type. A union has those of its first member. */
function fieldsOf(node: Node | null | undefined, path: string): Field[] {
  const ofAll = (nodes: readonly Node[]): Field[] => nodes.flatMap((one) => fieldsOf(one, path));
  switch (node?.type) {
    case "TSPropertySignature":
      return [{ name: nameOf(node.key), isOptional: node.optional === true }];
    case "TSTypeAnnotation":
    case "TSTypeAliasDeclaration":
      return fieldsOf(node.typeAnnotation, path);
    case "TSInterfaceDeclaration":
      return ofAll([...node.body.body, ...(node.extends ?? [])]);
    case "TSTypeLiteral":
      return ofAll(node.members);
    case "TSIntersectionType":
      return ofAll(node.types);
    case "TSUnionType":
      return fieldsOf(node.types[0], path);
    case "TSTypeReference":
      return fieldsOfReference(nameOf(node.typeName), node.typeArguments?.params ?? [], path);
    case "TSInterfaceHeritage":
      return fieldsOfReference(nameOf(node.expression), node.typeArguments?.params ?? [], path);
    default:
      throw new Error(`cannot list the fields of a ${node?.type} in ${path}`);
  }
}

function fieldsOfReference(name: string, [base, keys]: readonly Node[], path: string): Field[] {
  if (name === "Partial") return fieldsOf(base, path).map((one) => ({ ...one, isOptional: true }));
  if (name === "Pick" || name === "Omit") {
    const listed = readSource(path).slice(keys?.start ?? 0, keys?.end ?? 0);
    return fieldsOf(base, path).filter(
      (field) => listed.includes(`"${field.name}"`) === (name === "Pick"),
    );
  }
  const file = findTypeFile(name, path);
  return fieldsOf(findDeclaration(file, name), file);
}

function formatParameter(parameter: Node, call: string, path: string): string {
  const hasDefault = parameter.type === "AssignmentPattern";
  const target = hasDefault ? parameter.left : parameter;
  if (target.type !== "Identifier") throw new Error(`a parameter in ${path} has no name`);
  if (!EXPANDED.includes(target.name))
    return target.name + (hasDefault || target.optional ? "?" : "");
  const fields = fieldsOf(target.typeAnnotation, path)
    .filter(({ name }) => !COMMON.includes(name))
    // `delete` shares `WriteOptions` with `set`, but has no use for a lease.
    .filter(({ name }) => name !== "lease" || call !== "delete")
    .map(({ isOptional, name }) => (isOptional ? `${name}?` : name));
  return fields.length === 0 ? "" : `{ ${[...new Set(fields)].join(", ")} }`;
}

const isPublicMethod = (node: Node): node is ClassMethod | TSDeclareMethod =>
  (node.type === "ClassMethod" || node.type === "TSDeclareMethod") &&
  node.kind === "method" &&
  !node.accessibility &&
  !docComment(node).includes("@internal");

/** The documented methods of a class, with their overloads. */
export function publicMethodsOf(
  path: string,
  className: string,
): (ClassMethod | TSDeclareMethod)[] {
  const declaration = findDeclaration(path, className);
  if (declaration.type !== "ClassDeclaration") throw new Error(`${className} is not a class`);
  return declaration.body.body.filter(isPublicMethod);
}

function callRows(path: string, className: string, prefix: string): Row[] {
  const methods = publicMethodsOf(path, className);
  // The first overload has the comment, and the last has the most general parameters.
  return [...Map.groupBy(methods, ({ key }) => nameOf(key))].map(([name, overloads]) => {
    const [summary] = /^[^@]+?\.(?= |$)/.exec(overloads.map(docComment).join(" ")) ?? [];
    if (summary === undefined) throw new Error(`${name} in ${path} needs a doc comment`);
    const parameters =
      overloads.at(-1)?.params.map((one) => formatParameter(one, name, path)) ?? [];
    return [code(`${prefix}${name}(${parameters.filter(Boolean).join(", ")})`), summary];
  });
}

export function callsTable(): string {
  const rows = GROUPS.flatMap(([title, file, className, prefix]) => [
    title,
    ...callRows(`src/client/${file}`, className, prefix),
  ]);
  return table(["call", "description"], rows);
}
