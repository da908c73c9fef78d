/**
 * Checks a value before it is sent, because `JSON.stringify` silently changes what JSON cannot
 * hold: NaN becomes null, a Map becomes {}, a function is left out.
 */
import { JSON_DEPTH_MAX } from "../model/limits";
import type { ClientError } from "./errors";
import { refused } from "./faults";
import { JsonText, type JsonValue } from "./values";

/**
 * The value as it will be stored, in a copy: later changes of the caller's object reach no further
 * try. **Errors**: `invalid_request`, which names the place in the value.
 */
export function storable(value: unknown): JsonValue | Uint8Array<ArrayBuffer> | JsonText {
  if (value instanceof JsonText) return value;
  return isBytes(value) ? copyOfBytes(value) : new JsonCopy().of(value);
}

/** `Map` for a map, `Object` for a plain object, also where its class is another realm's. */
const kindOf = (value: unknown): string => Object.prototype.toString.call(value).slice(8, -1);

const isBytes = (value: unknown): value is Uint8Array =>
  ArrayBuffer.isView(value) && kindOf(value) === "Uint8Array";

/** Keep their content elsewhere than in members, which a program may have added. */
const CONTAINERS: readonly string[] = ["Map", "Set", "WeakMap", "WeakSet", "Promise"];

function copyOfBytes(value: Uint8Array): Uint8Array<ArrayBuffer> {
  try {
    return new Uint8Array(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
  } catch {
    throw refused("value is a buffer whose bytes were transferred elsewhere");
  }
}

/** Copies a value as JSON has it, and refuses what would become something else. */
class JsonCopy {
  /** Names and indexes that lead to the part at hand. */
  private readonly path: (string | number)[] = [];
  /** The objects that the part at hand stands in. */
  private readonly around: object[] = [];

  of(value: unknown): JsonValue {
    switch (typeof value) {
      case "string":
        if (value.isWellFormed()) return value;
        throw this.refusal("has half a surrogate pair, which has no UTF-8");
      case "boolean":
        return value;
      case "number":
        if (Object.is(value, -0)) throw this.refusal("is -0, which JSON would turn into 0");
        if (Number.isFinite(value)) return value;
        throw this.refusal(`is ${value}, which JSON would turn into null`);
      case "bigint":
        // Many programs give BigInt a `toJSON`, because JSON has no form for it.
        if (hasToJson(value)) return this.inside(Object(value), () => this.of(value.toJSON()));
        throw this.refusal("is a BigInt, which JSON cannot hold; send it as a string");
      case "object":
        return value === null ? null : this.inside(value, () => this.ofObject(value));
      default:
        throw this.refusal(
          `is ${value === undefined ? value : `a ${typeof value}`}, which JSON lacks`,
        );
    }
  }

  private inside(value: object, copy: () => JsonValue): JsonValue {
    if (this.around.includes(value)) throw this.refusal("is circular: it contains itself");
    // Also ends a `toJSON` without end.
    if (this.around.length === JSON_DEPTH_MAX) {
      throw refused(`value is over ${JSON_DEPTH_MAX} levels deep`);
    }
    this.around.push(value);
    const copied = copy();
    this.around.pop();
    return copied;
  }

  private ofObject(value: object): JsonValue {
    if (Array.isArray(value) && !hasToJson(value)) return this.ofList(value);
    if (isPlain(value) && !hasToJson(value)) return this.ofMembers(value);
    if (ArrayBuffer.isView(value) || /ArrayBuffer$/.test(kindOf(value))) {
      // Numbers of several bytes have another order on another machine: the caller is to choose.
      const advice = isBytes(value) ? "store it as a value of its own" : "give its Uint8Array";
      throw this.refusal(`is of the class ${kindOf(value)}, which JSON lacks; ${advice}`);
    }
    if (value instanceof Date && Number.isNaN(value.getTime())) {
      throw this.refusal("is an invalid Date, which JSON would turn into null");
    }
    if (hasToJson(value)) return this.of(value.toJSON());
    if (/^(String|Number|Boolean)$/.test(kindOf(value))) return this.of(value.valueOf());
    // An instance of a class is stored as its members. Without any, it keeps its content elsewhere.
    const isContainer = value instanceof Error || CONTAINERS.includes(kindOf(value));
    if (isContainer || Object.keys(value).length === 0) {
      const name = value.constructor?.name || kindOf(value);
      throw this.refusal(`is of the class ${name}, whose content JSON would leave out`);
    }
    return this.ofMembers(value);
  }

  private ofList(list: readonly unknown[]): JsonValue {
    // Unlike `map`, this visits empty places, too: as undefined.
    const copies = Array.from(list, (item, at) => this.ofMember(at, item));
    // Indexes come first among the keys.
    const extra = Object.keys(list)[list.length];
    if (extra === undefined) return copies;
    throw this.refusal(`has the member ${extra} beside its items, which JSON leaves out`);
  }

  private ofMembers(value: object): JsonValue {
    const symbols = Object.getOwnPropertySymbols(value);
    if (symbols.some((symbol) => Object.prototype.propertyIsEnumerable.call(value, symbol))) {
      throw this.refusal("has a member named by a symbol, which JSON leaves out");
    }
    // To a program such a member is as good as absent: forms and optional parameters leave them.
    const members = Object.entries(value).filter(([, part]) => part !== undefined);
    return Object.fromEntries(members.map(([name, part]) => [name, this.ofMember(name, part)]));
  }

  private ofMember(name: string | number, part: unknown): JsonValue {
    this.path.push(name);
    if (typeof name === "string" && !name.isWellFormed()) {
      throw this.refusal("has half a surrogate pair in its name");
    }
    const copied = this.of(part);
    this.path.pop();
    return copied;
  }

  /** `what` follows the place, such as `value.items[3].price`. */
  private refusal(what: string): ClientError {
    const steps = this.path.map((name) =>
      typeof name === "string" && /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(name)
        ? `.${name}`
        : `[${JSON.stringify(name)}]`,
    );
    return refused(`value${steps.join("")} ${what}`);
  }
}

/** Made by `{}`, by `JSON.parse` or without a prototype, in whatever realm. */
function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

const hasToJson = (value: object | bigint): value is { toJSON(): unknown } => {
  const { toJSON }: { readonly toJSON?: unknown } = Object(value);
  return typeof toJSON === "function";
};
