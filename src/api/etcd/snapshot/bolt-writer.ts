/**
 * Writes a bbolt file from front to back, holding one page per level of the tree. Children precede
 * their parents. The meta pages come first but describe the end, so the entries are read twice.
 */
import { assert } from "../../../base/assert";
import { latin1Bytes } from "../../../base/bytes";
import type { Sliced } from "../../../base/sliced";
import {
  type BoltEntry,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  IS_BUCKET,
  MAGIC,
  META,
  metaChecksum,
  PAGE,
  PAGE_HEADER_BYTES,
  PAGE_TYPE,
  VERSION,
  viewOf,
} from "./bolt-format";

const PAGE_BYTES = 4096;
const FREE_LIST_PAGE = 2;
/** bbolt panics when it rebalances below a branch with a single child. */
const ELEMENTS_MIN = 2;
const NO_VALUE = new Uint8Array(0);

/** The transaction number of a written file. Any change by bbolt raises it. */
export const WRITTEN_TRANSACTION = 1;

/** Each bucket's function returns the same entries on every call, in key order. */
export type BoltBuckets = Readonly<Record<string, () => Iterable<BoltEntry>>>;

export interface BoltFile {
  readonly byteLength: number;
  /** Encodes each page on demand. */
  readonly pages: Iterable<Uint8Array>;
}

interface Element extends BoltEntry {
  /** The child page of a branch element, or the flags of a leaf element. */
  readonly detail: number;
}

interface Node {
  readonly id: number;
  readonly pageCount: number;
  readonly isLeaf: boolean;
  readonly elements: readonly Element[];
}

/** Measures the file. Its pages can then be read once. */
export function* planBoltFile(buckets: BoltBuckets): Sliced<BoltFile> {
  let last: Node | null = null;
  for (last of layOut(buckets)) yield last.elements.length + (last.pageCount * PAGE_BYTES) / 1024;
  assert(last !== null, "the root of the buckets is the last node");
  const [root, pageCount] = [last.id, last.id + last.pageCount];
  function* pages(): Generator<Uint8Array, void> {
    yield encodeMeta(0, root, pageCount);
    yield encodeMeta(1, root, pageCount);
    yield createPage(FREE_LIST_PAGE, PAGE_TYPE.freeList, 1);
    for (const node of layOut(buckets)) {
      yield encodeNode(node);
      last = node;
    }
    assert(last?.id === root, "both passes produce the same pages");
  }
  return { byteLength: pageCount * PAGE_BYTES, pages: pages() };
}

function* layOut(buckets: BoltBuckets): Generator<Node, void> {
  const next = { id: FREE_LIST_PAGE + 1 };
  const headers: Element[] = [];
  for (const name of Object.keys(buckets).sort()) {
    const tree = new TreeBuilder(next);
    for (const { key, value } of buckets[name]?.() ?? [])
      yield* tree.add({ key, value, detail: 0 });
    const value = new Uint8Array(BUCKET_HEADER_BYTES);
    viewOf(value).setBigUint64(0, BigInt(yield* tree.finish()), true);
    headers.push({ key: latin1Bytes(name), value, detail: IS_BUCKET });
  }
  const tree = new TreeBuilder(next);
  for (const header of headers) yield* tree.add(header);
  yield* tree.finish();
}

/** Builds one level of a B+ tree, and through `#parent` those above it. */
class TreeBuilder {
  #elements: Element[] = [];
  #bytes = PAGE_HEADER_BYTES;
  #parent: TreeBuilder | null = null;

  constructor(
    /** The next free page of the file. */
    private readonly next: { id: number },
    private readonly isLeaf = true,
  ) {}

  /** Yields the nodes that are complete. It keeps enough elements for the level's last node. */
  *add(element: Element): Generator<Node, void> {
    const isFull = this.#bytes > PAGE_BYTES;
    this.#elements.push(element);
    this.#bytes += sizeOf(element);
    if (!isFull || this.#elements.length < 2 * ELEMENTS_MIN) return;
    this.#parent ??= new TreeBuilder(this.next, false);
    yield* this.#emit(this.#elements.length - ELEMENTS_MIN);
  }

  /** Yields the remaining nodes, and returns the root's page. */
  *finish(): Generator<Node, number> {
    const id = yield* this.#emit(this.#elements.length);
    return this.#parent === null ? id : yield* this.#parent.finish();
  }

  *#emit(count: number): Generator<Node, number> {
    const elements = this.#elements.splice(0, count);
    const bytes = elements.reduce((sum, element) => sum + sizeOf(element), 0);
    const { id } = this.next;
    const pageCount = Math.ceil((PAGE_HEADER_BYTES + bytes) / PAGE_BYTES);
    this.#bytes -= bytes;
    this.next.id += pageCount;
    yield { id, pageCount, isLeaf: this.isLeaf, elements };
    const key = elements[0]?.key ?? NO_VALUE;
    if (this.#parent !== null) yield* this.#parent.add({ key, value: NO_VALUE, detail: id });
    return id;
  }
}

const sizeOf = ({ key, value }: BoltEntry): number => ELEMENT_BYTES + key.length + value.length;

function createPage(id: number, type: number, pageCount: number): Uint8Array {
  const page = new Uint8Array(pageCount * PAGE_BYTES);
  const view = viewOf(page);
  view.setBigUint64(PAGE.id, BigInt(id), true);
  view.setUint16(PAGE.type, type, true);
  view.setUint32(PAGE.overflow, pageCount - 1, true);
  return page;
}

function encodeNode({ elements, id, isLeaf, pageCount }: Node): Uint8Array {
  const page = createPage(id, isLeaf ? PAGE_TYPE.leaf : PAGE_TYPE.branch, pageCount);
  const view = viewOf(page);
  view.setUint16(PAGE.count, elements.length, true);
  let element = PAGE_HEADER_BYTES;
  let data = element + elements.length * ELEMENT_BYTES;
  for (const { detail, key, value } of elements) {
    // A branch's child has 64 bits, but 32 bits cover 16 TiB.
    const fields = isLeaf
      ? [detail, data - element, key.length, value.length]
      : [data - element, key.length, detail];
    for (const [at, field] of fields.entries()) view.setUint32(element + 4 * at, field, true);
    page.set(key, data);
    page.set(value, data + key.length);
    element += ELEMENT_BYTES;
    data += key.length + value.length;
  }
  return page;
}

function encodeMeta(id: number, root: number, pageCount: number): Uint8Array {
  const page = createPage(id, PAGE_TYPE.meta, 1);
  const view = viewOf(page);
  view.setUint32(META.magic, MAGIC, true);
  view.setUint32(META.version, VERSION, true);
  view.setUint32(META.pageBytes, PAGE_BYTES, true);
  view.setBigUint64(META.root, BigInt(root), true);
  view.setBigUint64(META.freeList, BigInt(FREE_LIST_PAGE), true);
  view.setBigUint64(META.pageCount, BigInt(pageCount), true);
  // bbolt writes an odd transaction to page 1, and an even one to page 0.
  view.setBigUint64(META.transaction, BigInt(WRITTEN_TRANSACTION - 1 + id), true);
  view.setBigUint64(META.checksum, metaChecksum(page), true);
  return page;
}
