/**
 * `--prefix` of `get`, `delete`, `list` and `watch`. `--prefix jobs/` names a prefix; without a
 * value, as in etcdctl's `jobs/ --prefix`, it makes the key arguments prefixes.
 */
import { Option } from "@commander-js/extra-typings";
import { UsageError } from "./exit-codes";

/** Stands for a `--prefix` without a value. No argument can contain this character. */
const NO_VALUE = "\0";

export const prefixOption = (description: string) =>
  new Option("--prefix [prefix]", `${description}; without a value, the argument is the prefix`)
    .preset(NO_VALUE)
    .argParser((text: string, before: readonly string[] | undefined): readonly string[] => [
      ...(before ?? []),
      text,
    ]);

/** Hides the placeholder, which the parser would print as a preset in the help. */
export const withoutPreset = (description: string): string =>
  description.replace(` (preset: ${JSON.stringify(NO_VALUE)})`, "");

/** Rewrites `--prefix -a` to `--prefix=-a`, because Commander would parse `-a` as an option. */
export function joinDashedPrefixes(args: readonly string[]): readonly string[] {
  const end = args.includes("--") ? args.indexOf("--") : args.length;
  const at = args.findIndex(
    (arg, index) =>
      index < end && arg === "--prefix" && /^-(?!-|[hvw]$)/.test(args[index + 1] ?? ""),
  );
  return at < 0 ? args : joinDashedPrefixes(args.toSpliced(at, 2, `--prefix=${args[at + 1]}`));
}

/** Divides the arguments and the values of `--prefix` into keys and prefixes. */
export function keysAndPrefixes(args: readonly string[], option: readonly string[] = []) {
  const named = option.filter((text) => text !== NO_VALUE);
  if (named.length === option.length) return { keys: args, prefixes: named };
  if (args.length === 0) throw new UsageError("--prefix needs a prefix, as in --prefix jobs/");
  return { keys: [], prefixes: [...args, ...named] };
}

/** Returns the single key or prefix of a command. Throws a `UsageError` unless there is one. */
export function keyOrPrefix(
  arg: string | undefined,
  option: readonly string[] | undefined,
): { readonly text: string; readonly isPrefix: boolean } {
  const { keys, prefixes } = keysAndPrefixes(arg === undefined ? [] : [arg], option);
  const [text, ...others] = [...keys, ...prefixes];
  if (text === undefined) throw new UsageError("missing required argument 'key'");
  if (others.length > 0) throw new UsageError("specify only one key or one prefix");
  return { text, isPrefix: prefixes.length > 0 };
}
