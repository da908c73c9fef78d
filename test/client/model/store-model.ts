/** What the client's calls on keys return if they run one after the other on a plain map. */

export const INVALID = "invalid";
const isObject = (value) => value?.constructor === Object;

/** The schema of the programs: it hides one field, converts another, and rejects one value. */
export function readThroughSchema(value) {
  if (value === INVALID) throw new ModelError("invalid_value");
  if (!isObject(value)) return value;
  const { hidden: _, ...shown } = value;
  return "price" in shown ? { ...shown, price: shown.price * 100 } : shown;
}

/** The function that the programs pass to `update`. */
export const countVisit = (value) =>
  isObject(value) ? { ...value, visits: (value.visits ?? 0) + 1 } : { visits: 0 };

class ModelError extends Error {
  constructor(readonly code) {
    super(code);
  }
}

const byBytes = (left, right) => Buffer.compare(Buffer.from(left), Buffer.from(right));

/** Has the calls of a namespace. All namespaces of one model share `items`. */
export class StoreModel {
  readonly #keysReadChanged = new Set();

  constructor(
    readonly items = new Map(),
    readonly prefix = "",
    readonly hasSchema = false,
  ) {}

  namespace(prefix, { schema }) {
    return new StoreModel(this.items, this.prefix + prefix, this.hasSchema || schema !== undefined);
  }

  get(key) {
    const item = this.items.get(this.prefix + key);
    if (this.hasSchema && item?.value?.price) this.#keysReadChanged.add(this.prefix + key);
    return item === undefined ? null : { key, ...item, value: this.#read(item.value) };
  }

  getMany(keys) {
    return keys.map((key) => this.get(key));
  }

  set(key, value, { ifRevision, keepTtl, ttlMs } = {}) {
    this.#read(value);
    const old = this.items.get(this.prefix + key);
    // A program's only other revision is in the future.
    if (ifRevision > 0 || (ifRevision === 0 && old)) throw new ModelError("precondition_failed");
    if (keepTtl && !old && ttlMs === undefined) throw new ModelError("key_not_found");
    const expires_in_ms = keepTtl && old ? old.expires_in_ms : ttlMs;
    this.items.set(this.prefix + key, { value, version: (old?.version ?? 0) + 1, expires_in_ms });
    return { key };
  }

  delete(key) {
    return { key, deleted: this.items.delete(this.prefix + key) };
  }

  deletePrefix(prefix) {
    return { deleted: this.#keys(prefix).map((key) => this.delete(key)).length };
  }

  touch(key, { ttlMs }) {
    const old = this.items.get(this.prefix + key);
    if (old) this.#unchecked.set(key, old.value, { ttlMs });
    return old !== undefined;
  }

  increment(key, { by, ttlMs }) {
    const { value } = this.items.get(this.prefix + key) ?? { value: 0 };
    const isText = typeof value === "string" && /^-?\d+$/.test(value);
    if (!isText && !Number.isInteger(value)) throw new ModelError("not_an_integer");
    const sum = Number(value) + by;
    this.#unchecked.set(key, isText ? `${sum}` : sum, { keepTtl: this.#has(key), ttlMs });
    return sum;
  }

  async update(key, change, { keepTtl, ttlMs }) {
    this.get(key);
    const value = await change(this.items.get(this.prefix + key)?.value);
    this.set(key, value, { keepTtl: keepTtl || (ttlMs === undefined && this.#has(key)), ttlMs });
    return this.#read(value);
  }

  #has(key) {
    return this.items.has(this.prefix + key);
  }

  count(prefix) {
    return this.#keys(prefix).length;
  }

  list({ prefix, reverse }) {
    const keys = this.#keys(prefix);
    return this.getMany(reverse ? keys.reverse() : keys);
  }

  /** Supports the one form that the programs send. */
  txn({ if: [{ exists, key }], then: [write] }) {
    this.#read(write.value);
    const succeeded = this.items.has(this.prefix + key) === exists;
    if (succeeded) this.set(write.set, write.value);
    return { succeeded };
  }

  /** The programs' functions write only valid values, and their nested calls only read. */
  async transact(work) {
    const items = new Map(this.items);
    const tx = new StoreModel(items, this.prefix, this.hasSchema);
    const result = await work(tx);
    // The programs' transactions set numbers, which erase what a read has hidden or converted.
    const isReplaced = (key) => items.has(key) && items.get(key) !== this.items.get(key);
    if ([...tx.#keysReadChanged].some(isReplaced)) throw new ModelError("invalid_value");
    this.items.clear();
    for (const [key, item] of items) this.items.set(key, item);
    return result;
  }

  get #unchecked() {
    return new StoreModel(this.items, this.prefix);
  }

  #read(value) {
    return this.hasSchema ? readThroughSchema(value) : value;
  }

  #keys(prefix) {
    const keys = [...this.items.keys()].filter((key) => key.startsWith(this.prefix + prefix));
    return keys.map((key) => key.slice(this.prefix.length)).sort(byBytes);
  }
}
