/**
 * Generates a program that uses every export of a package, with one independent statement per line.
 *
 * It reads every member of a result, passes every option in each of its types, and both calls and
 * implements every callback. It tolerates what a release may add: a member of a result, an optional
 * input, and an alternative of a union of strings or of tagged objects.
 */
import { compile, type Entries } from "./compiler";
import { type Call, type Export, type ObjectShape, readExports, type Shape } from "./type-graph";

/** A value that fits anywhere. */
const ANYTHING = "a<never>()";

/** Returns the program, and the generated statements that the package itself rejects. */
export async function generateProgram(
  entries: Entries,
  isInternal: (file: string, name: string) => boolean,
): Promise<{ readonly lines: string[]; readonly rejected: Map<string, string> }> {
  const statements = new ProgramWriter().write(await readExports(entries, isInternal));
  const lines = [...new Set(statements)];
  const rejected = await compile(entries, lines);
  return { lines: lines.filter((line) => !rejected.has(line)), rejected };
}

const nameOf = (shape: Shape) => ("name" in shape ? shape.name : undefined);
const partsOf = (shape: Shape): Shape[] => (shape.kind === "union" ? shape.parts : [shape]);
const isScalar = ({ kind }: Shape) => kind === "plain" || kind === "literal";
const isNullish = (shape: Shape) => /^(null|undefined)$/.test(outline(shape));
const isCallback = (shape: Shape) => shape.kind === "object" && shape.calls.length > 0;
const access = (name: string) =>
  /^\w+$/.test(name) ? `.${name}` : name.startsWith("[") ? name : `["${name}"]`;
const field = (name: string, value: string) =>
  `${/^\w+$|^\[/.test(name) ? name : `"${name}"`}: ${value}`;

/** The type of a value as far as a program can rely on it without looking at its members. */
function outline(shape: Shape): string {
  if (shape.kind === "opaque") return "unknown";
  if (shape.kind === "absent") return "undefined";
  if (shape.kind === "plain") return shape.text === "void" ? "unknown" : shape.text;
  if (shape.kind === "literal") return shape.base;
  if (shape.kind === "promise") return "PromiseLike<unknown>";
  if (shape.kind === "array") return "readonly unknown[]";
  if (shape.kind !== "union") return nameOf(shape) ?? "object";
  return shape.name ?? [...new Set(shape.parts.map(outline))].join(" | ");
}

/** A condition under which the variable `name` holds `part` rather than one of the `others`. */
function narrowing(name: string, part: Shape, others: readonly Shape[]): string | undefined {
  if (part.kind === "array") return `${name} instanceof Array`;
  if (part.kind !== "object") return undefined;
  if (isCallback(part)) return `typeof ${name} === "function"`;
  const objects = others.filter((other) => other.kind === "object");
  const tests = others.some(isScalar) ? [`typeof ${name} === "object"`] : [];
  for (const { name: key, shape } of part.members) {
    const tags = partsOf(shape).filter((tag) => tag.kind === "literal");
    const rivals = objects.map(({ members }) => members.find((member) => member.name === key));
    const differs = rivals.some((rival) => rival?.shape !== shape);
    if (rivals.includes(undefined)) tests.push(`"${key}" in ${name}`);
    if (tags.length === partsOf(shape).length && differs) {
      tests.push(`(${tags.map(({ text }) => `${name}${access(key)} === ${text}`).join(" || ")})`);
    }
  }
  return tests.join(" && ") || "true";
}

class ProgramWriter {
  /** The exported types that programs pass to the package. */
  readonly #inputs = new Set<string>();
  /** The exported types that programs get from the package. */
  readonly #outputs = new Set<string>();
  /** The types that are being expanded, because types can be recursive. */
  readonly #path: { readonly shape: Shape; readonly isRepeat: boolean }[] = [];
  readonly #wereRead = new Set<Shape>();
  readonly #wereWritten = new Set<Shape>();

  write(exports: readonly Export[]): string[] {
    const lines: string[] = [];
    const expanded = new Set<Shape>();
    const pending = new Map<Export, Set<"read" | "write">>();
    for (const exported of exports) {
      const { isValue, name, shape } = exported;
      lines.push(isValue ? `void ${name};` : `a<${name}>();`);
      if (expanded.has(shape) && typeof nameOf(shape) === "string") {
        lines.push(`${isValue ? name : `a<${name}>()`} satisfies ${outline(shape)};`);
      } else if (isValue) lines.push(...(expanded.has(shape) ? [] : this.#read(name, shape)));
      else pending.set(exported, new Set(["read", "write"]));
      if (!isValue || nameOf(shape) === undefined) expanded.add(shape);
    }
    // Each statement can reveal that another type is an input or an output.
    for (let count = 0; count < lines.length; ) {
      count = lines.length;
      for (const [exported, uses] of pending) lines.push(...this.#useType(exported, uses));
    }
    for (const [{ name, shape }, uses] of pending) {
      if (uses.has("read")) lines.push(...this.#readInput(`a<${name}>()`, shape, uses));
    }
    return lines;
  }

  #useType({ name, shape }: Export, uses: Set<"read" | "write">): string[] {
    const base = name.replace(/<.*/, "");
    const isSealed = shape.kind === "object" && shape.isSealed;
    const isRead = isSealed || isCallback(shape) || this.#outputs.has(base);
    const isWritten = !isSealed && (isCallback(shape) || this.#inputs.has(base));
    return [
      ...(isRead && uses.delete("read") ? this.#readInside(`a<${name}>()`, shape) : []),
      ...(isWritten && uses.delete("write") ? this.#construct(shape) : []).map(
        (value) => `(${value}) satisfies ${name};`,
      ),
    ];
  }

  /** An input may come to accept more, so only its members and its callbacks are read. */
  #readInput(value: string, shape: Shape, uses: ReadonlySet<string>): string[] {
    if (uses.has("write")) return this.#readInside(value, shape);
    if (shape.kind !== "object") return [];
    return shape.members.flatMap(({ name, shape }) => {
      const member = `${value}${access(name)}`;
      const callbacks = partsOf(shape).filter(isCallback);
      return [`void ${member};`, ...callbacks.flatMap((part) => this.#read(`${member}!`, part))];
    });
  }

  /** Statements that rely on the expression `value` being a `shape`. */
  #read(value: string, shape: Shape): string[] {
    const type = outline(shape);
    const line = type === "unknown" ? `void ${value};` : `${value} satisfies ${type};`;
    const name = nameOf(shape);
    if (name !== undefined) {
      this.#outputs.add(name.replace(/<.*/, ""));
      return [line];
    }
    const lines = this.#readInside(value, shape);
    return isCallback(shape) && lines.length > 0 ? lines : [line, ...lines];
  }

  #readInside(value: string, shape: Shape): string[] {
    return this.#visit(shape, this.#wereRead, (isBrief) => {
      if (isBrief) return [];
      const name = `v${this.#path.length}`;
      switch (shape.kind) {
        case "promise":
          return this.#read(name, shape.item).map(
            (line) => `${value}.then(async (${name}) => { ${line} });`,
          );
        case "array":
        case "iterable":
        case "asyncIterable": {
          const loop = `for ${shape.kind === "asyncIterable" ? "await " : ""}`;
          const head = `${loop}(const ${name} of ${value})`;
          return this.#read(name, shape.item).map((line) => `${head} ${line}`);
        }
        case "literal":
          return [`${value} === ${shape.text};`];
        case "union":
          return this.#readUnion(value, shape.parts, name);
        case "object":
          return this.#readObject(value, shape);
        default:
          return [];
      }
    });
  }

  #readUnion(value: string, parts: readonly Shape[], name: string): string[] {
    const present = parts.filter((part) => !isNullish(part));
    const narrowed = present.length < parts.length ? `${value}!` : value;
    return present.flatMap((part) => {
      if (part.kind === "literal")
        return part.base === "string" ? [`${value} === ${part.text};`] : [];
      if (isScalar(part)) return [];
      if (present.length === 1) return this.#read(narrowed, part);
      const others = present.filter((other) => other !== part);
      const test = narrowing(name, part, others);
      const lines = test === undefined ? [] : this.#read(name, part);
      return lines.map((line) => `{ const ${name} = ${narrowed}; if (${test}) ${line} }`);
    });
  }

  #readObject(value: string, { calls, members, values }: ObjectShape): string[] {
    return [
      ...members.flatMap(({ isWritable, name, shape }) => {
        const member = `${value}${access(name)}`;
        const assigned = isWritable ? this.#values(shape) : [];
        return [...this.#read(member, shape), ...assigned.map((next) => `${member} = ${next};`)];
      }),
      ...values.flatMap((shape) => this.#read(`${value}.key`, shape)),
      ...calls.flatMap((call) => this.#call(value, call)),
    ];
  }

  #call(callee: string, signature: Call): string[] {
    const { guards, isConstructor, parameters, result, typeArguments } = signature;
    const choices = parameters.map(({ shape }) => this.#values(shape));
    const usual = choices.map(([first]) => first ?? ANYTHING);
    const required = parameters.filter(({ isOptional }) => !isOptional).length;
    const call = (values: readonly string[], types = typeArguments) =>
      `${isConstructor ? "new " : ""}${callee}${types}(${values.join(", ")})`;
    const variants = choices.flatMap((values, index) =>
      values.map((value) => usual.with(index, value).slice(0, Math.max(required, index + 1))),
    );
    return [
      ...this.#read(call(usual.slice(0, required)), result),
      `${call(usual, "")};`,
      ...variants.map((values) => `${call(values)};`),
      ...(guards ? variants.flatMap((values) => this.#guard(call, values.slice(1), guards)) : []),
    ];
  }

  /** Reads a value after a type guard. A further argument selects the variant with that tag. */
  #guard(call: (values: string[]) => string, [tag]: readonly string[], shape: Shape): string[] {
    const hasTag = (part: Shape) =>
      part.kind === "object" &&
      part.members.some(({ shape }) => shape.kind === "literal" && shape.text === tag);
    const parts = tag === undefined ? [shape] : partsOf(shape).flatMap(partsOf).filter(hasTag);
    const test = call(tag === undefined ? ["v"] : ["v", tag]);
    const lines = parts.flatMap((part) => this.#read("v", part));
    return lines.map((line) => `{ const v = a<unknown>(); if (${test}) ${line} }`);
  }

  /** Expressions that a program may pass as a `shape`. The first is the simplest. */
  #values(shape: Shape, isNested = false): string[] {
    const name = nameOf(shape);
    if (name === undefined) return this.#construct(shape, isNested);
    this.#inputs.add(name.replace(/<.*/, ""));
    // Only a literal shows that a function has lost an option, so arguments are spelled out.
    const isList = partsOf(shape).every(({ kind }) => kind === "literal");
    const isSpelledOut = !isNested && (shape.kind === "object" || isList);
    return [`a<${name}>()`, ...(isSpelledOut ? this.#construct(shape) : [])];
  }

  #construct(shape: Shape, isNested = false): string[] {
    const values = () => {
      switch (shape.kind) {
        case "plain":
          if (shape.isBranded) return [ANYTHING];
          return [isNullish(shape) ? shape.text : `a<${shape.text}>()`];
        case "opaque":
          return [ANYTHING];
        case "literal":
          return [shape.text];
        case "array":
          return this.#values(shape.item, true).map((item) => `[${item}]`);
        case "iterable":
          return this.#values(shape.item, true).map((item) => `new Set([${item}])`);
        case "promise":
          return this.#values(shape.item, true).map((item) => `Promise.resolve(${item})`);
        case "union":
          return shape.parts
            .toSorted((left, right) => Number(isNullish(left)) - Number(isNullish(right)))
            .flatMap((part) => this.#values(part, isNested));
        case "object":
          if (shape.isSealed) return [ANYTHING];
          return shape.calls[0] ? this.#implement(shape.calls[0]) : this.#literals(shape);
        default:
          return [];
      }
    };
    return this.#visit(shape, this.#wereWritten, (isBrief) =>
      values().slice(0, isBrief ? 1 : undefined),
    );
  }

  /** An object with only the required members, and one for each value of each member. */
  #literals({ members, values }: ObjectShape): string[] {
    const indexed = values.map((shape) => ({ name: "key", shape, isOptional: true }));
    const fields = [...members, ...indexed].map(({ isOptional, name, shape }) => {
      const choices = this.#values(shape, true);
      const all = (choices.length > 0 ? choices : [ANYTHING]).map((value) => field(name, value));
      return { all, usual: isOptional ? "" : (all[0] ?? "") };
    });
    const usual = fields.map(({ usual }) => usual);
    const variants = fields.flatMap(({ all }, at) => all.map((text) => usual.with(at, text)));
    return [
      ...new Set([usual, ...variants].map((texts) => `{ ${texts.filter(Boolean).join(", ")} }`)),
    ];
  }

  #implement({ parameters, result }: Call): string[] {
    const names = parameters.map((_, index) => `p${this.#path.length}${index}`);
    const bodies = parameters.flatMap(({ shape }, index) => this.#read(names[index] ?? "", shape));
    return [
      ...this.#values(result, true).map((value) => `() => (${value})`),
      ...bodies.map((line) => `(${names.join(", ")}) => { ${line} return ${ANYTHING}; }`),
    ];
  }

  /** Expands an object in full where it first occurs, and one level deep where it occurs again. */
  #visit(shape: Shape, seen: Set<Shape>, expand: (isBrief: boolean) => string[]): string[] {
    if (this.#path.some((step) => step.shape === shape)) return [];
    const isRepeat = shape.kind === "object" && seen.has(shape);
    const isBrief = isRepeat && this.#path.some((step) => step.isRepeat);
    seen.add(shape);
    this.#path.push({ shape, isRepeat });
    const texts = expand(isBrief);
    this.#path.pop();
    return texts;
  }
}
