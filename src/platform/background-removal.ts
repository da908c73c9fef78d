/**
 * Frees the space of removed files off the main thread, because that takes about a second for each
 * GiB. The kernel frees a file when it has neither a name nor a descriptor. So the name is removed
 * at once while a descriptor is open, and another thread closes the descriptor.
 */
import { close, openSync, unlinkSync } from "node:fs";

export class BackgroundRemoval {
  #lastClose: Promise<unknown> = Promise.resolve();

  /** Throws like `unlinkSync`. */
  unlink(path: string): void {
    let descriptor: number;
    try {
      descriptor = openSync(path, "r");
    } catch {
      // Clients may hold all descriptors. A pause is better than a file that stays.
      unlinkSync(path);
      return;
    }
    try {
      unlinkSync(path);
    } finally {
      // One at a time, because the same threads sync the log. Closing a reader loses nothing.
      this.#lastClose = this.#lastClose.then(() => new Promise((done) => close(descriptor, done)));
    }
  }
}
