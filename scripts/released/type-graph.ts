/** Reads the public types of a package from the compiler into plain data. */
import { ModifierFlags, type Node, SyntaxKind } from "typescript/ast";
import {
  type Checker,
  type Signature,
  SignatureKind,
  SymbolFlags,
  type Type,
  TypeFlags,
  type Symbol as TypeSymbol,
} from "typescript/async";
import { type Entries, importLines, importName, withProject } from "./compiler";

export type Shape =
  /** A primitive or a type of the runtime, such as `AbortSignal`. */
  | { readonly kind: "plain"; readonly text: string; readonly isBranded?: true }
  /** The `undefined` of an optional member, which a program can read but not write. */
  | { readonly kind: "absent" }
  | { readonly kind: "literal"; readonly text: string; readonly base: string }
  /** A type that is internal, or that a program cannot write down. */
  | { readonly kind: "opaque" }
  | { readonly kind: "array" | "promise" | "iterable" | "asyncIterable"; readonly item: Shape }
  | { readonly kind: "union"; readonly parts: Shape[]; readonly name: string | undefined }
  | ObjectShape;

export interface ObjectShape {
  readonly kind: "object";
  /** How a program refers to the type, if it is exported. */
  readonly name: string | undefined;
  /** Whether only the package can create one, because it is a class or has internal members. */
  readonly isSealed: boolean;
  readonly members: Member[];
  readonly calls: Call[];
  /** The values of its string index signature. */
  readonly values: Shape[];
}

export interface Member {
  readonly name: string;
  readonly shape: Shape;
  readonly isOptional: boolean;
  /** Whether it is a field of a class that programs may assign. */
  readonly isWritable: boolean;
}

export interface Call {
  readonly isConstructor: boolean;
  /** Such as `<Sample>`, or empty. */
  readonly typeArguments: string;
  readonly parameters: readonly { readonly shape: Shape; readonly isOptional: boolean }[];
  readonly result: Shape;
  /** What a type guard asserts about its first argument. */
  readonly guards: Shape | undefined;
}

/** An exported value or type. A class is both. */
export interface Export {
  readonly name: string;
  readonly isValue: boolean;
  readonly shape: Shape;
}

interface ExportedSymbol {
  readonly name: string;
  readonly symbol: TypeSymbol;
  readonly isTypeOnly: boolean;
}

const OPAQUE: Shape = { kind: "opaque" };
const CONTAINERS = [
  ["array", /^(Readonly)?Array$/],
  ["promise", /^Promise(Like)?$/],
  ["iterable", /^(Iterable(Iterator)?|Generator|(Readonly)?Set|(Map|Set|Array)Iterator)$/],
  ["asyncIterable", /^Async(Iterable(Iterator)?|Generator)$/],
] as const;
const RUNTIME_FILE =
  /\/(lib\.[\w.]+\.d\.ts$|node_modules\/(bun-types|@types\/node|undici-types)\/)/;

const modifiersOf = (node: Node | undefined): number =>
  (node && Reflect.get(node, "modifierFlags")) ?? 0;
const fileOf = (symbol: TypeSymbol | undefined): string => symbol?.declarations[0]?.path ?? "";

/** Reads every export. `isInternal` names the members, by file and name, that are left out. */
export function readExports(
  entries: Entries,
  isInternal: (file: string, name: string) => boolean,
): Promise<Export[]> {
  const lines = importLines(entries);
  return withProject(entries, lines, async ({ checker }, file) => {
    const symbols: ExportedSymbol[] = [];
    for (const entry of Object.keys(entries)) {
      const module = await checker.getSymbolAtPosition(
        file,
        lines.join("\n").indexOf(`"${entry}"`),
      );
      if (module === undefined) throw new Error(`cannot import ${entry}`);
      for (const symbol of await checker.getExportsOfModule(module)) {
        const isAlias = (symbol.flags & SymbolFlags.Alias) !== 0;
        const target = isAlias ? await checker.getAliasedSymbol(symbol) : symbol;
        const node = Object(await symbol.declarations[0]?.resolve());
        const isTypeOnly = Boolean(node.isTypeOnly || node.parent?.parent?.isTypeOnly);
        symbols.push({ name: `${importName(entry)}.${symbol.name}`, symbol: target, isTypeOnly });
      }
    }
    return new TypeReader(checker, isInternal).readAll(symbols);
  });
}

class TypeReader {
  /** By type, and by exported name, because a generic method instantiates types without end. */
  readonly #shapes = new Map<number | string, Shape>();
  /** The exported names of types, by symbol. */
  readonly #names = new Map<number, string>();

  constructor(
    private readonly checker: Checker,
    private readonly isInternal: (file: string, name: string) => boolean,
  ) {}

  async readAll(symbols: readonly ExportedSymbol[]): Promise<Export[]> {
    for (const { name, symbol } of symbols.toReversed()) this.#names.set(symbol.id, name);
    const exports: Export[] = [];
    for (const { isTypeOnly, name, symbol } of symbols) {
      if (symbol.flags & SymbolFlags.Value && !isTypeOnly) {
        const shape = await this.#read(await this.checker.getTypeOfSymbol(symbol));
        exports.push({ name, isValue: true, shape });
      }
      if (symbol.flags & SymbolFlags.Type) {
        const type = await this.checker.getDeclaredTypeOfSymbol(symbol);
        const text = withArguments(name, (await typeParametersOf(symbol)).map(sampleArgument));
        exports.push({ name: text, isValue: false, shape: await this.#read(type) });
      }
    }
    return exports;
  }

  async #read(type: Type | undefined): Promise<Shape> {
    if (type === undefined) return OPAQUE;
    const shape = this.#shapes.get(type.id) ?? (await this.#readNew(type));
    this.#shapes.set(type.id, shape);
    return shape;
  }

  async #readNew(type: Type): Promise<Shape> {
    const { checker } = this;
    if (type.isLiteralType()) {
      const text = await checker.typeToString(type);
      return { kind: "literal", text, base: typeof type.value };
    }
    if (type.flags & TypeFlags.Any) return OPAQUE;
    if (type.flags & TypeFlags.Undefined && type.id !== (await checker.getUndefinedType()).id) {
      return { kind: "absent" };
    }
    if (type.isIntrinsicType() || type.flags & TypeFlags.Boolean) {
      return { kind: "plain", text: await checker.typeToString(type) };
    }
    if (type.isTypeParameter()) {
      const constraint = await checker.getConstraintOfTypeParameter(type);
      return constraint ? this.#read(constraint) : { kind: "plain", text: "Sample" };
    }
    if (type.isUnionType()) {
      const shape: Shape = { kind: "union", parts: [], name: await this.#nameOf(type) };
      this.#shapes.set(type.id, shape);
      for (const part of await type.getTypes()) shape.parts.push(await this.#read(part));
      return shape;
    }
    if (type.isSubstitutionType()) return this.#read(await type.getBaseType());
    if (type.isConditionalType()) {
      // A branch can refer to the type itself.
      this.#shapes.set(type.id, OPAQUE);
      const branches = [await type.getFalseType(), await type.getTrueType()];
      const parts = [];
      for (const branch of branches.filter(({ flags }) => !(flags & TypeFlags.Never))) {
        parts.push(await this.#read(branch));
      }
      return { kind: "union", parts, name: undefined };
    }
    if (type.isIntersectionType()) {
      // A branded primitive, such as a node ID, or a refined type parameter.
      const parts = (await type.getTypes()).filter((part) => !part.isObjectType());
      const base = parts.find((part) => part.isLiteralType()) ?? parts[0];
      const shape = base && (await this.#read(base));
      const isBranded = shape?.kind === "plain" && base?.isIntrinsicType();
      if (shape) return isBranded ? { ...shape, isBranded } : shape;
    } else if (!type.isObjectType()) return OPAQUE;
    return this.#readObject(type);
  }

  async #readObject(type: Type): Promise<Shape> {
    const { checker } = this;
    const symbol = await type.getSymbol();
    const { name = "__tuple" } = symbol ?? {};
    const isNamed = !name.startsWith("__") && (symbol?.flags ?? 0) & SymbolFlags.Type;
    if (await checker.isTupleType(type)) return OPAQUE;
    if (isNamed && RUNTIME_FILE.test(fileOf(symbol))) {
      const [item] = type.isTypeReference() ? await checker.getTypeArguments(type) : [];
      const [kind] = CONTAINERS.find(([, pattern]) => pattern.test(name)) ?? [];
      if (kind) return { kind, item: await this.#read(item) };
      return { kind: "plain", text: await checker.typeToString(type) };
    }
    const properties = await checker.getPropertiesOfType(type);
    const visible = properties.filter((member) => !this.isInternal(fileOf(member), member.name));
    if (visible.length === 0 && properties.length > 0) return OPAQUE;
    const isStatic = (await checker.getSignaturesOfType(type, SignatureKind.Construct)).length > 0;
    const exported = isStatic ? undefined : await this.#nameOf(type);
    const known = this.#shapes.get(exported ?? type.id);
    if (known) return known;
    const shape: ObjectShape = {
      kind: "object",
      name: exported,
      members: [],
      calls: [],
      values: [],
      isSealed:
        Boolean((symbol?.flags ?? 0) & SymbolFlags.Class) || visible.length < properties.length,
    };
    this.#shapes.set(exported ?? type.id, shape);
    for (const property of visible) {
      shape.members.push(...(await this.#readMember(property)));
    }
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const signature of await checker.getSignaturesOfType(type, kind)) {
        if (!signature.isAbstract) shape.calls.push(await this.#readCall(signature));
      }
    }
    for (const { valueType } of await checker.getIndexInfosOfType(type)) {
      shape.values.push(await this.#read(valueType));
    }
    return shape;
  }

  async #readMember(symbol: TypeSymbol): Promise<Member[]> {
    if (symbol.flags & SymbolFlags.Prototype || RUNTIME_FILE.test(fileOf(symbol))) return [];
    const node = await symbol.declarations[0]?.resolve();
    const modifiers = modifiersOf(node);
    if (modifiers & ModifierFlags.NonPublicAccessibilityModifier || /#/.test(symbol.name))
      return [];
    const tags = await symbol.getJsDocTags(this.checker);
    if (tags.some(({ name }) => name === "internal")) return [];
    const isField = node?.kind === SyntaxKind.PropertyDeclaration;
    return [
      {
        name: symbol.name.replace(/^.*@(\w+)@\d+$/, "[Symbol.$1]"),
        shape: await this.#read(await this.checker.getTypeOfSymbol(symbol)),
        isOptional: (symbol.flags & SymbolFlags.Optional) !== 0,
        isWritable: isField && !(modifiers & ModifierFlags.Readonly),
      },
    ];
  }

  async #readCall(signature: Signature): Promise<Call> {
    const parameters = [];
    for (const symbol of await signature.getParameters()) {
      const node = Object(await symbol.declarations[0]?.resolve());
      const shape = await this.#read(await this.checker.getTypeOfSymbol(symbol));
      parameters.push({
        shape: node.dotDotDotToken && shape.kind === "array" ? shape.item : shape,
        isOptional: Boolean(node.questionToken ?? node.initializer ?? node.dotDotDotToken),
      });
    }
    const { typeParameters = [] } = Object(await signature.declaration?.resolve());
    const guard = (await this.checker.getTypePredicateOfSignature(signature))?.type;
    const types: string[] = typeParameters.map(sampleArgument);
    return {
      isConstructor: signature.isConstruct,
      typeArguments: types.includes("any") ? "" : withArguments("", types),
      parameters,
      result: await this.#read(await this.checker.getReturnTypeOfSignature(signature)),
      guards: guard && (await this.#read(guard)),
    };
  }

  /** Returns the exported name of a type, with its type arguments. */
  async #nameOf(type: Type): Promise<string | undefined> {
    const alias = await type.getAliasSymbol();
    const symbol = alias ?? (await type.getSymbol());
    const name = symbol && symbol.flags & SymbolFlags.Type ? this.#names.get(symbol.id) : undefined;
    if (symbol === undefined || name === undefined) return undefined;
    const isReference = !alias && type.isTypeReference();
    const given = await (isReference
      ? this.checker.getTypeArguments(type)
      : type.getAliasTypeArguments());
    // A literal argument, such as an error's code, selects members that the generic type lacks.
    if (given.some((argument) => argument.isLiteralType())) return undefined;
    const texts = [];
    for (const [index, parameter] of (await typeParametersOf(symbol)).entries()) {
      const argument = given[index];
      texts.push(
        argument?.isTypeParameter()
          ? sampleArgument(parameter)
          : ((argument && (await this.#nameOf(argument))) ?? "any"),
      );
    }
    return withArguments(name, texts);
  }
}

interface TypeParameter {
  readonly constraint?: Node;
}

async function typeParametersOf({ declarations }: TypeSymbol): Promise<TypeParameter[]> {
  const nodes = await Promise.all(declarations.map((declaration) => declaration.resolve()));
  return nodes.flatMap((node) => [...(Object(node).typeParameters ?? [])]);
}

const sampleArgument = ({ constraint }: TypeParameter): string => (constraint ? "any" : "Sample");
const withArguments = (name: string, types: readonly string[]): string =>
  types.length === 0 ? name : `${name}<${[...types].join(", ")}>`;
