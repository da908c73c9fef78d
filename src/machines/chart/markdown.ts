/**
 * Renders a statechart as a Mermaid `stateDiagram-v2` or a Markdown table. Mermaid cannot draw an
 * arrow between children of different parent states, so such an arrow connects the parents and its
 * label names the real source and target.
 */

import type { AnyStateMachine, AnyStateNode } from "xstate";
import {
  allTransitions,
  listActionNames,
  listTransitions,
  type Transition,
  walkStates,
} from "./definition";

interface Arrow {
  readonly transition: Transition;
  readonly target: AnyStateNode;
  /** The sibling states that the arrow connects. They are, or contain, the source and target. */
  readonly from: AnyStateNode;
  readonly to: AnyStateNode;
}

/** Returns the Mermaid source, without a code fence. */
export function drawChart(machine: AnyStateMachine): string {
  const arrows = allTransitions(machine).flatMap(buildArrows);
  return ["stateDiagram-v2", ...drawChildren(machine.root, arrows, "  ")].join("\n");
}

function drawChildren(
  parent: AnyStateNode,
  arrows: readonly Arrow[],
  indent: string,
): readonly string[] {
  const children = Object.values(parent.states);
  if (parent.type === "parallel") {
    return children.flatMap((region, at) => [
      ...(at > 0 ? [`${indent}--`] : []),
      ...drawState(region, arrows, indent),
    ]);
  }
  const first = parent.initial?.target?.[0];
  return [
    ...(first === undefined ? [] : [`${indent}[*] --> ${diagramId(first)}`]),
    ...children.flatMap((child) => drawState(child, arrows, indent)),
    ...arrowsWithin(parent, arrows).map((line) => indent + line),
  ];
}

function drawState(state: AnyStateNode, arrows: readonly Arrow[], indent: string) {
  const title = `${indent}${diagramId(state)}: ${state.key}`;
  const end = state.type === "final" ? [`${indent}${diagramId(state)} --> [*]`] : [];
  if (Object.keys(state.states).length === 0) return [title, ...end];
  const within = drawChildren(state, arrows, `${indent}  `);
  return [title, `${indent}state ${diagramId(state)} {`, ...within, `${indent}}`];
}

/** Returns one line per pair of states, combining the labels of all arrows between them. */
function arrowsWithin(parent: AnyStateNode, arrows: readonly Arrow[]): readonly string[] {
  const here = arrows.filter(({ from }) => from.parent === parent);
  const pairs = Map.groupBy(here, ({ from, to }) => `${diagramId(from)} --> ${diagramId(to)}`);
  return [...pairs].map(([pair, siblingArrows]) => {
    const labels = new Set(siblingArrows.map((arrow) => formatLabel(arrow, siblingArrows)));
    return `${pair}: ${[...labels].join("<br>")}`;
  });
}

/** A targetless transition has no arrow. A transition to a descendant has one from each child. */
function buildArrows(transition: Transition): readonly Arrow[] {
  const { source, target } = transition;
  if (target === null) return [];
  const parent = commonAncestor(source, target);
  const to = childTowards(parent, target);
  const origins = parent === source ? Object.values(source.states) : [childTowards(parent, source)];
  return origins.map((from) => ({ from, to, target, transition }));
}

function formatLabel(
  { from, target, to, transition }: Arrow,
  siblingArrows: readonly Arrow[],
): string {
  const { condition, source, trigger } = transition;
  // Omit the guards if every branch of the trigger has the same target.
  const branches = listTransitions(source).filter((branch) => branch.trigger === trigger);
  const hasSingleTarget = branches.every((branch) =>
    siblingArrows.some((arrow) => arrow.target === target && isSame(arrow.transition, branch)),
  );
  const startsAtAncestor = source.path.length > from.path.length;
  return [
    startsAtAncestor ? `in ${relative(source, from)}` : "",
    trigger,
    condition === null || (hasSingleTarget && branches.length > 1) ? "" : `[${condition}]`,
    target === to ? "" : `→ ${relative(target, to)}`,
  ]
    .filter((part) => part !== "")
    .join(" ");
}

const isSame = (a: Transition, b: Transition): boolean =>
  a.source === b.source && a.trigger === b.trigger && a.condition === b.condition;

/** Returns the closest common ancestor, or `source` if it contains the target. */
function commonAncestor(source: AnyStateNode, target: AnyStateNode): AnyStateNode {
  const isInside = (parent: AnyStateNode, state: AnyStateNode) =>
    parent.path.length < state.path.length &&
    parent.path.every((key, at) => state.path[at] === key);
  let parent = source;
  while (!isInside(parent, target) && parent.parent) parent = parent.parent;
  return parent;
}

/** Returns the direct child of `parent` that is, or contains, `state`. */
function childTowards(parent: AnyStateNode, state: AnyStateNode): AnyStateNode {
  let child = state;
  while (child.parent && child.parent !== parent) child = child.parent;
  return child;
}

const diagramId = (state: AnyStateNode): string => state.path.join("_");

const relative = (state: AnyStateNode, parent: AnyStateNode): string =>
  state.path.slice(parent.path.length).join(".");

const code = (text: string): string => (text === "" ? "" : `\`${text}\``);
const codes = (texts: readonly string[]): string => texts.map(code).join(", ");

/** Renders a Markdown table of each state's transitions, actions and ignored events. */
export function tabulateChart(machine: AnyStateMachine): string {
  const rows = [...walkStates(machine.root)].flatMap(buildRows);
  const head = ["state", "on", "if", "does", "goes to"];
  return [head, head.map(() => "---"), ...rows]
    .map((cells) => `| ${cells.join(" | ")} |`)
    .join("\n");
}

function buildRows(state: AnyStateNode): readonly (readonly string[])[] {
  const name = code(state.path.join(".") || state.key);
  const { entry, exit } = state.config;
  const transitions = listTransitions(state);
  const ignored = transitions.filter(isIgnored).map(({ trigger }) => trigger);
  return [
    ...(entry === undefined ? [] : [[name, "*entry*", "", codes(listActionNames(entry)), ""]]),
    ...(exit === undefined ? [] : [[name, "*exit*", "", codes(listActionNames(exit)), ""]]),
    ...state.invoke.map(({ id, src }) => [
      name,
      "*while here*",
      "",
      `runs ${invoked(id, src)}`,
      "",
    ]),
    ...transitions
      .filter((transition) => !isIgnored(transition))
      .map(({ actions, condition, target, trigger }) => [
        name,
        trigger === "" ? "*at once*" : code(trigger),
        condition === "else" ? "*else*" : code(condition ?? ""),
        actions.length === 0 && target === null ? "*nothing*" : codes(actions),
        target === null ? "" : code(target.path.join(".")),
      ]),
    ...(ignored.length === 0 ? [] : [[name, codes(ignored), "", "*nothing*", ""]]),
  ];
}

/** Formats an invoked machine as "`id`, a `machine`". */
const invoked = (id: string, src: unknown): string =>
  `${code(id)}, a ${code(typeof src === "string" ? src : "nameless machine")}`;

/** Whether the transition exists only to ignore its event. */
const isIgnored = ({ actions, condition, target }: Transition): boolean =>
  actions.length === 0 && condition === null && target === null;
