/**
 * Hides the keys of queues from the listings and watches of a namespace.
 *
 * If the namespace `users/` opens the queue `mail`, it has keys such as `users/mail/jobs/7` beside
 * `users/ann`. One permission thus covers both. But a job is not a user, so a listing returns only
 * `ann`, unless its prefix is `mail/` or longer.
 */
import { FOLDER, QUEUE_FOLDERS } from "../../model/queue/keys";
import type { PageOptions } from "../arguments/options";
import type { Calls } from "../calls/calls";
import { isClientError } from "../model/errors";
import type { ListPage } from "../model/results";
import { readPage } from "./pages";
import { COUNT_ONLY } from "./revision-reader";

/** The queues that were opened through the namespaces of one client. All keys are full keys. */
export class QueueKeys {
  private readonly names = new Set<string>();

  add(name: string): void {
    this.names.add(name);
  }

  /**
   * Returns the folder of a queue that contains `key`, or null. A `prefix` that names a queue
   * selects its keys on purpose, so that queue does not count.
   */
  folderOf(key: string, prefix: string): string | null {
    if (this.names.size === 0) return null;
    for (const { index, 1: folder } of key.matchAll(FOLDER)) {
      const name = key.slice(0, index);
      if (index >= prefix.length && this.names.has(name)) return `${name}/${folder}/`;
    }
    return null;
  }

  /** Returns the folders that a listing of `prefix` omits. They do not overlap. */
  foldersUnder(prefix: string): string[] {
    return [...this.names]
      .filter((name) => name.startsWith(prefix))
      .flatMap((name) => QUEUE_FOLDERS.map((folder) => `${name}/${folder}/`))
      .filter((folder) => this.folderOf(folder, prefix) === folder);
  }

  /** Reads a page without the keys of queues, and fills it with the keys that follow them. */
  async readPage(calls: Calls, options: PageOptions): Promise<ListPage> {
    if (this.names.size === 0) return readPage(calls, options);
    const bounds = calls.sharedBounds(options);
    let page = await readPage(calls, options);
    const { limit, prefix = "" } = options;
    const first = page;
    const items: ListPage["items"][number][] = [];
    for (;;) {
      const own = page.items.filter(({ key }) => this.folderOf(key, prefix) === null);
      items.push(...own);
      const isFull = own.length === page.items.length || items.length >= (limit ?? 1);
      if (isFull || page.next_cursor === null) break;
      const rest = { ...options, ...bounds(), count: false, limit: limit && limit - items.length };
      page = await this.readNext(calls, rest, page);
    }
    const visible = { ...first, items, next_cursor: page.next_cursor };
    if (!first.count) return visible;
    // The node's count includes the hidden folders, so their counts are subtracted.
    const range = { ...options, ...bounds(), ...COUNT_ONLY, revision: first.revision };
    const counts = await Promise.all(
      this.foldersUnder(prefix).map((folder) => readPage(calls, { ...range, prefix: folder })),
    );
    return { ...visible, count: counts.reduce((sum, { count = 0 }) => sum - count, first.count) };
  }

  /** Reads the page after `page`. If that ends in a queue's folder, skips the folder. */
  private async readNext(calls: Calls, options: PageOptions, page: ListPage): Promise<ListPage> {
    const folder = this.folderOf(page.items.at(-1)?.key ?? "", options.prefix ?? "");
    if (folder !== null) {
      // "0" is the character after "/".
      const bound = options.reverse ? { end: folder } : { start: `${folder.slice(0, -1)}0` };
      const { revision } = page;
      try {
        return await readPage(calls, { ...options, ...bound, cursor: undefined, revision });
      } catch (error) {
        // A cursor also works on nodes without ranges, and after a compaction.
        const canUseCursor =
          isClientError(error, "invalid_request") || isClientError(error, "compacted");
        if (!canUseCursor) throw error;
      }
    }
    return readPage(calls, { ...options, cursor: page.next_cursor ?? undefined });
  }
}
