/** Lets one waiting task continue per turn of the event loop, however many there are. */
export class Turns {
  readonly #waiting: (() => void)[] = [];

  constructor(private readonly defer: (callback: () => void) => void) {}

  /** Resolves in a later turn, after those of earlier callers. */
  next(): Promise<void> {
    return new Promise((resume) => {
      if (this.#waiting.push(resume) === 1) this.defer(this.#resumeFirst);
    });
  }

  readonly #resumeFirst = (): void => {
    this.#waiting.shift()?.();
    if (this.#waiting.length > 0) this.defer(this.#resumeFirst);
  };
}
