/**
 * Records of signed 32-bit integers in typed arrays, which the garbage collector does not scan. The
 * table consists of small pages, so growing copies nothing, and a page without records is freed.
 */

const PAGE_BITS = 9;
const PAGE_RECORDS = 2 ** PAGE_BITS;
const RECORD_MASK = PAGE_RECORDS - 1;
const WORD_BITS = 32;
/** A page begins with a bitmap of its allocated records and their number. The records follow. */
const COUNT_AT = PAGE_RECORDS / WORD_BITS;
const RECORDS_AT = COUNT_AT + 1;
const ALL_BITS = -1;

export class RecordTable {
  readonly #fields: number;
  /** null for a freed page. */
  readonly #pages: (Int32Array | null)[] = [];
  /** The numbers of the pages that are not full. The last one receives new records. */
  readonly #available: number[] = [];
  #byteLength = 0;
  #last = 0;

  constructor(fields: number) {
    this.#fields = fields;
    // Record 0 is reserved, so that 0 can mean "none".
    this.allocate();
  }

  /** The total size of the pages. */
  get byteLength(): number {
    return this.#byteLength;
  }
  /** The highest record number that was ever allocated. */
  get last(): number {
    return this.#last;
  }

  /** All fields of a new or unallocated record are 0. */
  get(record: number, field: number): number {
    return this.#pages[record >>> PAGE_BITS]?.[this.#offsetOf(record) + field] ?? 0;
  }

  /** The record must be allocated. */
  set(record: number, field: number, value: number): void {
    const page = this.#pages[record >>> PAGE_BITS];
    if (page) page[this.#offsetOf(record) + field] = value;
  }

  /** Returns the number of a new record. */
  allocate(): number {
    const available = this.#available;
    if (available.length === 0) available.push(this.#pages.length);
    const number = available[available.length - 1] ?? 0;
    const page = this.#pages[number] ?? this.#createPage(number);
    let word = 0;
    while (page[word] === ALL_BITS) word++;
    const bits = page[word] ?? 0;
    // Isolates the lowest zero bit: 0b1011 gives 0b0100.
    const lowestFree = ~bits & (bits + 1);
    page[word] = bits | lowestFree;
    page[COUNT_AT] = (page[COUNT_AT] ?? 0) + 1;
    if (page[COUNT_AT] === PAGE_RECORDS) available.pop();
    const bitIndex = 31 - Math.clz32(lowestFree);
    const record = number * PAGE_RECORDS + word * WORD_BITS + bitIndex;
    if (record > this.#last) this.#last = record;
    return record;
  }

  free(record: number): void {
    const number = record >>> PAGE_BITS;
    const page = this.#pages[number];
    if (!page) return;
    const offset = this.#offsetOf(record);
    for (let field = 0; field < this.#fields; field++) page[offset + field] = 0;
    const word = (record & RECORD_MASK) >>> 5;
    page[word] = (page[word] ?? 0) & ~(1 << (record % WORD_BITS));
    const count = page[COUNT_AT] ?? 0;
    page[COUNT_AT] = count - 1;
    // The receiving page is kept while it is empty, because the next record would recreate it.
    const receiving = this.#available[this.#available.length - 1];
    const wasFull = count === PAGE_RECORDS;
    if (wasFull) {
      this.#available.push(number);
      if (receiving !== undefined) this.#freePageIfEmpty(receiving);
    } else if (number !== receiving) this.#freePageIfEmpty(number);
  }

  #offsetOf(record: number): number {
    return RECORDS_AT + (record & RECORD_MASK) * this.#fields;
  }

  #createPage(number: number): Int32Array {
    const page = new Int32Array(RECORDS_AT + PAGE_RECORDS * this.#fields);
    this.#pages[number] = page;
    this.#byteLength += page.byteLength;
    return page;
  }

  #freePageIfEmpty(number: number): void {
    const page = this.#pages[number];
    if (page?.[COUNT_AT] !== 0) return;
    this.#pages[number] = null;
    this.#byteLength -= page.byteLength;
  }
}
