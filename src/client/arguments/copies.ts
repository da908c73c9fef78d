/**
 * Makes every call use its arguments as they were when it was made. A call can wait for its turn,
 * a schema or a retry, and meanwhile the caller may change its objects for the next call.
 *
 * A public method never gets the caller's options, but a copy from `copyOptionsOf`. Any other
 * object is data to be sent, and is encoded at once by `storable`, `txnBody` or `jsonRequest`.
 */
import { INHERITED, isRecord, OPTION_NAMES, type WithInherited } from "./option-checks";

/** The position of the last parameter, if that can be an object with options. Otherwise never. */
type OptionsPosition<Method> = Method extends (...parameters: infer All) => unknown
  ? Required<All> extends [...infer Before, infer Last]
    ? Last extends string | number | Error | AbortSignal | ((...all: never[]) => unknown)
      ? never
      : Before["length"]
    : never
  : never;

/** Makes the compiler require a row for each public method with options, and check its number. */
type OptionsPositions<Target> = {
  readonly [Name in keyof Target as [OptionsPosition<Target[Name]>] extends [never]
    ? never
    : Name]: OptionsPosition<Target[Name]>;
};

/** No call has more than three arguments. A rest parameter would allocate an array. */
type Method = (this: unknown, a: unknown, b: unknown, c: unknown) => unknown;

/** Makes each method of a class get a copy of its options, which are at the given position. */
export function copyOptionsOf<Target extends object>(
  prototype: Target,
  positions: NoInfer<OptionsPositions<Target>>,
): void {
  for (const [name, position] of Object.entries<unknown>(positions)) {
    const method = Reflect.get(prototype, name) as Method;
    const copying: Method = function (a, b, c) {
      if (position === 0) return method.call(this, copyOptions(a), b, c);
      if (position === 1) return method.call(this, a, copyOptions(b), c);
      return method.call(this, a, b, copyOptions(c));
    };
    Object.defineProperty(copying, "name", { value: name });
    Object.defineProperty(prototype, name, { value: copying });
  }
}

/**
 * Returns a plain object with the present options, including inherited ones such as the `signal` of
 * an `AbortController`. Lists are copied too, but signals, schemas and listeners are shared.
 * Anything that is no object of options is returned unchanged, for `checkOptions` to reject.
 */
export function copyOptions<Options>(options: Options): Options {
  if (options === undefined || !isRecord(options)) return options;
  const copy: Record<string, unknown> = { ...options };
  const inheritsNothing = Object.getPrototypeOf(options) === Object.prototype;
  for (const name of inheritsNothing ? Object.getOwnPropertyNames(options) : OPTION_NAMES) {
    if (!Object.hasOwn(copy, name) && !copyHiddenOption(options, name, copy)) continue;
    const option = copy[name];
    if (Array.isArray(option)) copy[name] = [...option];
  }
  return copy as Options;
}

/** Copies an option that is inherited or not enumerable. Returns false if there is none. */
function copyHiddenOption(
  options: Readonly<Record<string, unknown>>,
  name: string,
  copy: Record<string, unknown> & WithInherited,
): boolean {
  if (!OPTION_NAMES.has(name) || !(name in options)) return false;
  let option: unknown;
  try {
    option = options[name];
  } catch {
    // A getter that throws must fail only the calls that use its option.
    Object.defineProperty(copy, name, { get: () => options[name] });
    return false;
  }
  // A class can have other methods with the name of an option, such as `start`.
  if (typeof option !== "function" || name === "schema" || name === "onEvent") copy[name] = option;
  else if (name === "onLost") copy[name] = option.bind(options);
  copy[INHERITED] = [...(copy[INHERITED] ?? []), name];
  return true;
}
