/** What a client and its calls are told. */
import type { CallOptions } from "./call";
import type { Certificates } from "./certificates";
import type { StandardSchema } from "./schema";
import type { Surroundings } from "./surroundings";

export interface ClientOptions extends Certificates {
  /**
   * `host:port`, or `http(s)://host:port`, of nodes of one cluster: asked in this order, each as
   * long as it answers. Without a scheme it is `https` where `ca` or `cert` is given.
   */
  readonly endpoints: readonly string[];
  /** The token of an account, or `name:password`; needed once accounts are enabled. */
  readonly token?: string | undefined;
  /** How long a call may take, all its tries together. 10 s where absent. Units: ms. */
  readonly timeoutMs?: number | undefined;
  /** How long one endpoint is waited for before another is asked. 2 s where absent. Units: ms. */
  readonly tryTimeoutMs?: number | undefined;
  /**
   * How long a call goes on while no endpoint has a node: all its time where absent, so that it
   * survives a restart of the cluster. Units: ms.
   */
  readonly unreachableTimeoutMs?: number | undefined;
  /** Network, time and chance; those of the runtime where absent. */
  readonly surroundings?: Partial<Surroundings> | undefined;
}

/** The option of every call that returns values. */
export interface SchemaOption<Value> {
  /** Validates each value and gives it its type; a value that does not fit is `invalid_value`. */
  readonly schema?: StandardSchema<Value> | undefined;
}

export interface ReadOptions<Value> extends CallOptions, SchemaOption<Value> {
  /** Reads what was there at this revision; `compacted` where that is not kept any more. */
  readonly revision?: number | undefined;
}

export interface WriteOptions extends CallOptions {
  /** Only if the key still has this `mod_revision`; 0: only if it is absent. */
  readonly ifRevision?: number | undefined;
  /** With `set`: the key ends with this lease, the `id` of one. */
  readonly lease?: string | undefined;
  /**
   * 1 to 128 printable ASCII characters; drawn where absent. With that of an earlier write, from
   * `error.facts`, this is the same write once more: it happens once, and its outcome is told.
   */
  readonly idempotencyKey?: string | undefined;
}

export interface ListOptions extends CallOptions {
  /** Only keys that begin so. */
  readonly prefix?: string | undefined;
  readonly keysOnly?: boolean | undefined;
  /** `stale` asks whichever node answers for its own copy. */
  readonly consistency?: "linearizable" | "stale" | undefined;
  /** Lists what was there at this revision. */
  readonly revision?: number | undefined;
  /** Items a page, up to 1,000. */
  readonly limit?: number | undefined;
}

export type PageOptions = ListOptions & {
  /** `next_cursor` of the page before. */
  readonly cursor?: string | undefined;
};
/** Has every item come with its value. */
export type WithValues = { readonly keysOnly?: false | undefined };

export interface HistoryOptions extends CallOptions {
  /** Only changes before this revision: `next_before` of the page before. */
  readonly before?: number | undefined;
  /** Up to 1,000; 100 where absent. */
  readonly limit?: number | undefined;
}

export interface LogOptions extends CallOptions {
  /** The first index wanted; the first there is where absent. */
  readonly from?: number | undefined;
  /** Up to 1,000; 100 where absent. */
  readonly limit?: number | undefined;
}
