/** Finds the sides of a network partition, and places each side in a band of the cluster figure. */
import type { NodePosition } from "./links";
import type { NodeView } from "./node-view";

type Member = Pick<NodeView, "connectivity" | "id" | "voter">;

export interface Side {
  readonly kind: "majority" | "minority" | "lost";
  readonly ids: readonly number[];
  readonly title: string;
}

/**
 * Returns the groups of nodes that have no link to each other, the majority first, and then the
 * nodes that neither the page nor a group reaches. Those may simply be down, so there are no sides
 * unless two groups respond. `reaches` returns whether `from` reports a working link to `to`.
 */
export function findSides(
  nodes: readonly Member[],
  reaches: (from: number, to: number) => boolean,
): readonly Side[] {
  let groups: (readonly Member[])[] = [];
  for (const node of nodes) {
    const linked = groups.filter((group) =>
      group.some(({ id }) => reaches(id, node.id) || reaches(node.id, id)),
    );
    groups = [...groups.filter((group) => !linked.includes(group)), [...linked.flat(), node]];
  }
  groups = groups.filter((group) => group.some(({ connectivity }) => connectivity === "live"));
  if (groups.length < 2) return [];
  const lost = nodes.filter((node) => !groups.flat().includes(node));
  const total = countVoters(nodes);
  const sides = groups
    .toSorted((one, other) => countVoters(other) - countVoters(one))
    .map((group): Side => {
      const voters = `${countVoters(group)} of ${total} voters`;
      return countVoters(group) > total / 2
        ? { kind: "majority", ids: sortedIds(group), title: `Majority: ${voters}, has a quorum` }
        : { kind: "minority", ids: sortedIds(group), title: `Cut off: ${voters}, no quorum` };
    });
  if (lost.length === 0) return sides;
  return [...sides, { kind: "lost", ids: sortedIds(lost), title: "No response" }];
}

const countVoters = (nodes: readonly Member[]): number => nodes.filter(({ voter }) => voter).length;

const sortedIds = (nodes: readonly Member[]): readonly number[] =>
  nodes.map(({ id }) => id).toSorted((one, other) => one - other);

/** The area of a side. **Units**: fractions of the figure's height. */
export interface Band extends Side {
  readonly top: number;
  readonly height: number;
}

/** Heights in CSS pixels. */
const TITLE_HEIGHT = 30;
const ROW_HEIGHT = 102;
const GAP_HEIGHT = 36;

/** Stacks the sides, with two nodes in a row so that they also fit on a phone. */
export function layOutSides(sides: readonly Side[]) {
  const heightOf = ({ ids }: Side) => TITLE_HEIGHT + Math.ceil(ids.length / 2) * ROW_HEIGHT;
  const heightPx = sides.reduce((sum, side) => sum + GAP_HEIGHT + heightOf(side), -GAP_HEIGHT);
  const bands: Band[] = [];
  const positions: NodePosition[] = [];
  let top = 0;
  for (const side of sides) {
    bands.push({ ...side, top: top / heightPx, height: heightOf(side) / heightPx });
    for (const [at, id] of side.ids.entries()) {
      const x = at % 2 === 1 ? 0.77 : at === side.ids.length - 1 ? 0.5 : 0.23;
      const y = top + TITLE_HEIGHT + (Math.floor(at / 2) + 0.5) * ROW_HEIGHT;
      positions.push({ id, x, y: y / heightPx });
    }
    top += heightOf(side) + GAP_HEIGHT;
  }
  return { bands, heightPx, positions };
}
