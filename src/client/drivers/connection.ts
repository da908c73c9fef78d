/** The options that the drivers for other libraries share. */

import { KEY_TTL_MS_MAX } from "../../model/limits";
import { type Client, type ClientOptions, createClient } from "../index";

/** Takes either `client`, or the options of `createClient`. */
export interface DriverOptions extends Partial<ClientOptions> {
  readonly client?: Client | undefined;
  /** All keys of the driver start with this. It must not be empty, because `clear` deletes them. */
  readonly prefix?: string | undefined;
}

/** Throws a `TypeError` for an unknown option, an empty prefix or another product's client. */
export function connect(
  { client, prefix, ...options }: DriverOptions,
  defaultPrefix: string,
): { readonly client: Client; readonly prefix: string } {
  if (prefix === "") throw new TypeError("the prefix must not be empty");
  if (client && typeof client.txn !== "function") {
    throw new TypeError("client must be the result of Balsa's createClient");
  }
  const [other] = Object.keys(options);
  if (client !== undefined && other !== undefined) {
    throw new TypeError(`the option ${other} is unknown, or cannot be combined with client`);
  }
  return { client: client ?? createClient(options), prefix: prefix ?? defaultPrefix };
}

/** Converts a library's TTL. Zero, `NaN` and infinity mean that the key does not expire. */
export const toTtlMs = (ms: number | undefined): number | undefined =>
  ms && Number.isFinite(ms) ? Math.min(Math.ceil(ms), KEY_TTL_MS_MAX) : undefined;
