/** A list that may compute its elements on demand, so that it needs no memory for them. */
export interface Sequence<Element> extends Iterable<Element> {
  readonly length: number;
  /** A negative index counts from the end. */
  at(index: number): Element | undefined;
  map<Mapped>(convert: (element: Element) => Mapped): Sequence<Mapped>;
}

/** Calls `elementAt` on every access. Its `map` is lazy too. */
export class LazySequence<Element> implements Sequence<Element> {
  constructor(
    readonly length: number,
    private readonly elementAt: (index: number) => Element,
  ) {}

  at(index: number): Element | undefined {
    const position = index < 0 ? index + this.length : index;
    return position >= 0 && position < this.length ? this.elementAt(position) : undefined;
  }

  map<Mapped>(convert: (element: Element) => Mapped): Sequence<Mapped> {
    return new LazySequence(this.length, (index) => convert(this.elementAt(index)));
  }

  *[Symbol.iterator](): Iterator<Element> {
    for (let index = 0; index < this.length; index++) yield this.elementAt(index);
  }
}

/** Returns a view of an array whose `map` is lazy. */
export const lazyView = <Element>(elements: readonly Element[]): Sequence<Element> =>
  new LazySequence(elements.length, (index) => elements[index] as Element);

export const isSequence = (value: unknown): value is Sequence<unknown> =>
  Array.isArray(value) || value instanceof LazySequence;

/** Whether a field of the message is a lazy list, so that the message can have any size. */
export const hasLazyField = (message: object): boolean =>
  Object.values(message).some((field) => field instanceof LazySequence);
