/**
 * Recognizes the spreads in a function's result. `{ ...address, city }` looks like a literal, but
 * only the spread should keep the fields that the schema has hidden.
 *
 * A probe runs the function on objects that are marked with symbols, which a spread copies. Deep
 * equality sees those symbols, so the probe can take another course than a run without marks. Its
 * result is therefore never stored. It only explains the result of the next run, if it agrees with
 * all that the runs before and after it have in common. That excuses a time or a random value.
 */
import {
  type Container,
  define,
  fieldOf,
  hasText,
  isContainer,
  lengthOf,
  type Path,
  type Reading,
  textOf,
  valueAt,
} from "./reading";

interface Marked {
  readonly path: Path;
  /** The object without its mark. */
  readonly read: Container;
}

export class Probe {
  private readonly marks = new Map<symbol, Marked>();
  private result: unknown;

  constructor(
    private readonly reading: Reading,
    private readonly resultBefore: unknown,
  ) {}

  async run(change: (value: unknown) => Promise<unknown>): Promise<void> {
    // A function that fails on marked objects explains nothing.
    this.result = await change(this.mark(this.reading.output)).catch(() => undefined);
  }

  /**
   * Returns the paths of the stored objects that were spread into each object of `result`. The map
   * is empty if the probe has taken another course.
   */
  findSpreads(result: unknown): Map<Container, Path[]> {
    const spreads = new Map<Container, Path[]>();
    const agrees = (before: unknown, probed: unknown, value: unknown): boolean => {
      if (!isContainer(probed) || !isContainer(value)) {
        return textOf(probed) === textOf(value) || textOf(before) !== textOf(value);
      }
      if (spreads.has(value)) return true;
      const symbols = Object.getOwnPropertySymbols(probed);
      const sources = symbols.flatMap((symbol) => this.marks.get(symbol) ?? []);
      spreads.set(
        value,
        sources.map(({ path }) => path),
      );
      return (
        lengthOf(probed) === lengthOf(value) &&
        Object.keys(probed).length === Object.keys(value).length &&
        sources.every(({ read }) => keepsTheSame(read, probed, value)) &&
        Object.keys(value).every((name) =>
          agrees(fieldOf(before, name), fieldOf(probed, name), value[name]),
        )
      );
    };
    return agrees(this.resultBefore, this.result, result) ? spreads : new Map();
  }

  /** Whether the value equals what the schema returned for this path. */
  wasRead(path: Path, value: unknown): boolean {
    return hasText(value, textOf(valueAt({ value: this.reading.output }, path)));
  }

  /** Marks a copy, because a schema can freeze its output. */
  private mark(read: unknown): unknown {
    const part = this.reading.parts.get(read);
    if (part === undefined || !isContainer(read)) return read;
    if (Array.isArray(read)) return read.map((item) => this.mark(item));
    const copy: Container = Object.create(Object.getPrototypeOf(read));
    for (const [name, field] of Object.entries(read)) define(copy, name, this.mark(field));
    const symbol = Symbol("origin");
    define(copy, symbol, undefined);
    this.marks.set(symbol, { path: part.path, read });
    return copy;
  }
}

/** Whether `value` has each value that `probed` has kept. If not, a run has picked at random. */
const keepsTheSame = (read: Container, probed: Container, value: Container): boolean =>
  Object.entries(read).every(([name, field]) => {
    if (isContainer(probed[name])) return isContainer(value[name]);
    const kept = textOf(field);
    return textOf(probed[name]) !== kept || textOf(value[name]) === kept;
  });
