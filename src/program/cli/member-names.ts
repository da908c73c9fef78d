/** Lets commands show members by name, and accept a name wherever they accept an ID. */
import { escapeControls } from "../../base/control-characters";
import { isNodeName } from "../../model/enrollment";
import { readPositive } from "./arguments";
import type { Context } from "./context";
import { UsageError } from "./exit-codes";
import type { Column } from "./table";

export const readMember = (text: string): number | string =>
  isNodeName(text.toLowerCase()) ? text.toLowerCase() : readPositive(text);

/** Returns the ID of a member. Throws if no member has the name. */
export async function findMemberId(
  { client, signal }: Context,
  member: number | string,
): Promise<number> {
  if (typeof member === "number") return member;
  const { members } = await client.members.list({ signal });
  const found = members.find(({ name }) => name === member);
  if (found !== undefined) return found.id;
  throw new UsageError(`no member is named ${member}: \`balsa members\` lists the names and ids`);
}

/** Returns the name of a node for a sentence, or its ID if it has none. */
export const nodeLabel = (
  nodes: readonly { readonly id: number; readonly name?: string }[],
  id: number,
): string => escapeControls(nodes.find((node) => node.id === id)?.name ?? `${id}`);

/** Returns the `NAME` column, or none if no member has a name. */
export const nameColumn = <Row extends { readonly name?: string }>(
  rows: readonly Row[],
): readonly Column<Row>[] =>
  rows.some(({ name }) => name !== undefined)
    ? [{ heading: "NAME", cell: ({ name }) => name ?? "-" }]
    : [];
