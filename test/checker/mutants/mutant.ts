/**
 * A mutant is the product with one known bug injected by overriding named parts. It is plain data
 * so that the registry can count each override's calls, because `.provide` silently ignores a wrong
 * name.
 */
import { raftMachine } from "../../../src/machines/raft/raft.machine";
import { action, actionOn } from "../../../src/machines/raft/setup";
import type { RaftContext, RaftEvent, RaftUpdate } from "../../../src/machines/raft/types";
import type { NodeRecipe } from "../../../src/simulation/node/node";
import type { CheckName } from "../checks";
import type { Script } from "./script";

/** Called each time an override runs. */
type Ran = () => void;
type BoundAction = ReturnType<typeof action>;
type EventOf<T extends RaftEvent["type"]> = Extract<RaftEvent, { readonly type: T }>;

/** The arguments of a guard. */
export interface MutantGuardArgs {
  readonly context: RaftContext;
  readonly event: RaftEvent;
}

/** Wrapped ports and another state machine, as a node's recipe takes them. */
export type Ports = Pick<
  NodeRecipe,
  | "wrapLog"
  | "wrapSnapshots"
  | "wrapOpened"
  | "wrapTransport"
  | "wrapFiles"
  | "makeProjection"
  | "changeActor"
>;

export interface Mutant {
  /** The name of the bug, such as "old-term-committed". */
  readonly id: string;
  /** What is wrong, in a sentence. */
  readonly bug: string;
  /** Where the bug occurred or was described. */
  readonly source: string;
  /** The checks that may catch it. A violation of any other check fails its test. */
  readonly caughtBy: readonly CheckName[];
  /** Part of the error that stops the node. `NO_UNEXPECTED_STOP` requires it. */
  readonly stopsWith?: string;
  readonly actions?: Readonly<Record<string, (countCall: Ran) => BoundAction>>;
  readonly guards?: Readonly<Record<string, (asked: MutantGuardArgs) => boolean>>;
  readonly ports?: (countCall: Ran) => Ports;
  /** Changes to code that no recipe reaches, such as the client. See `replace`. */
  readonly patches?: (countCall: Ran) => readonly Restore[];
  /** A scripted scenario, for bugs that random search would take too long to find. */
  readonly script?: Script;
  /** The seed that caught it last, which the search tries first. It affects only the duration. */
  readonly firstSeed?: number;
}

type Restore = () => void;

/** Replaces a method or getter for the whole process. Throws if there is no such member. */
export function replace<Member>(
  owner: object,
  name: string,
  wrap: (original: Member) => Member,
): Restore {
  const original = Object.getOwnPropertyDescriptor(owner, name);
  if (original === undefined) throw new Error(`there is no ${name} to replace`);
  const part = original.get ? "get" : "value";
  Object.defineProperty(owner, name, { ...original, [part]: wrap(original[part]) });
  return () => Object.defineProperty(owner, name, original);
}

/** Applies the patches of a mutant while `work` runs. */
export function whilePatched<Result>(mutant: Mutant, runs: Runs, work: () => Result): Result {
  const restores = mutant.patches?.(() => runs.set("patches", (runs.get("patches") ?? 0) + 1));
  try {
    return work();
  } finally {
    for (const restore of restores ?? []) restore();
  }
}

/** Overrides a rule that takes no event. */
export const rule =
  (consequence: (context: RaftContext) => RaftUpdate) =>
  (countCall: Ran): BoundAction =>
    action((context) => {
      countCall();
      return consequence(context);
    });

/** Overrides a rule for these event types. */
export const ruleOn =
  <T extends RaftEvent["type"]>(
    types: readonly T[],
    consequence: (context: RaftContext, event: EventOf<T>) => RaftUpdate,
  ) =>
  (countCall: Ran): BoundAction =>
    actionOn(types, (context, event) => {
      countCall();
      return consequence(context, event);
    });

/** How often each override of a mutant was used. */
export type Runs = Map<string, number>;

/** Returns the node settings that inject this bug. `runs` counts the overrides' calls. */
export function recipeOf(mutant: Mutant, runs: Runs): Partial<NodeRecipe> {
  const count = (name: string) => () => runs.set(name, (runs.get(name) ?? 0) + 1);
  for (const name of overridesOf(mutant)) runs.set(name, 0);
  const actions = Object.entries(mutant.actions ?? {}).map(
    ([name, bind]) => [name, bind(count(name))] as const,
  );
  const guards = Object.entries(mutant.guards ?? {}).map(([name, ask]) => {
    const countCall = count(name);
    const counted = (asked: MutantGuardArgs) => {
      countCall();
      return ask(asked);
    };
    return [name, counted] as const;
  });
  const implementations = {
    actions: Object.fromEntries(actions),
    guards: Object.fromEntries(guards),
  };
  return { machine: raftMachine.provide(implementations), ...mutant.ports?.(count("ports")) };
}

/** Returns the names of all overrides, each of which must run. */
export const overridesOf = ({ actions, guards, patches, ports }: Mutant): readonly string[] => [
  ...Object.keys(actions ?? {}),
  ...Object.keys(guards ?? {}),
  ...(ports === undefined ? [] : ["ports"]),
  ...(patches === undefined ? [] : ["patches"]),
];
