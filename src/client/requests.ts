/** Words requests as the API's routes take them, and reads what they answer. */
import type { Attempt, Reply } from "./call";
import { isObject, shape } from "./checks";
import { StrangerError } from "./exchange";
import { refused } from "./faults";

export interface ApiRequest {
  /** GET where absent. */
  readonly method?: "POST" | "PUT" | "DELETE";
  readonly path: string;
  /** What is undefined is left out. */
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>;
  readonly headers?: Readonly<Record<string, string>>;
  /** Sent as JSON. */
  readonly json?: unknown;
  /** Sent as it is. */
  readonly body?: string | Uint8Array<ArrayBuffer>;
  /** Whether the route takes a timeout; most do. */
  readonly isUntimed?: boolean;
}

/** `key` as the rest of a path. **Errors**: `invalid_request` for one that no path can carry. */
export const pathOfKey = (key: string): string => pathWith("/v1/kv/", key);

/** The same for other names behind `start`. */
export function pathWith(start: string, key: string): string {
  if (typeof key !== "string") throw refused(`the key is ${typeof key}; a key is a text`);
  if (key === "") throw refused("the key is empty; a key has at least one byte");
  if (!key.isWellFormed()) throw refused("the key has half a surrogate pair");
  // A URL takes these for "here" and "one up", however they are escaped.
  if (key === "." || key === "..") throw refused(`no URL can name the key ${key}`);
  return start + encodeURIComponent(key);
}

/** Sends a request whose answer is JSON. */
export const ask =
  (request: ApiRequest) =>
  async ({ endpoint, exchange, timeout }: Attempt): Promise<Reply> => {
    const { body, headers, isUntimed, json, method = "GET", path, query } = request;
    const asked = isUntimed ? query : { timeout, ...query };
    const response = await exchange.ask(endpoint + path + queryOf(asked), {
      method,
      headers: { ...(json !== undefined && { "content-type": "application/json" }), ...headers },
      ...(body !== undefined && { body }),
      ...(json !== undefined && { body: JSON.stringify(json) }),
    });
    if (!response.ok) return { data: null, error: await errorIn(response), response };
    return { data: await exchange.read(response), error: null, response };
  };

function queryOf(query: ApiRequest["query"] = {}): string {
  const pairs = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : [`${name}=${encodeURIComponent(value)}`],
  );
  return pairs.length === 0 ? "" : `?${pairs.join("&")}`;
}

/** The body of a failure: problems are JSON, and other servers answer anything. */
async function errorIn(response: Response): Promise<unknown> {
  const text = await response.text();
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

export interface OpenedStream {
  readonly endpoint: string;
  /** What `numberIn` says. */
  readonly number: number;
  readonly body: ReadableStream<Uint8Array<ArrayBuffer>>;
}
export const streamShape = shape<OpenedStream>(isObject);

interface StreamRequest {
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The media type of the stream. */
  readonly type: string;
  /** A header with a number, by which a node's stream is told from another server's. */
  readonly numberIn: string;
}

/** Opens a stream; its content is not read. */
export async function openStream(
  { endpoint, exchange }: Attempt,
  { headers = {}, numberIn, path, type }: StreamRequest,
): Promise<Reply> {
  const response = await exchange.ask(endpoint + path, { headers }, type);
  const { body } = response;
  if (!response.ok) return { data: null, error: await errorIn(response), response };
  const number = Number(response.headers.get(numberIn) || Number.NaN);
  if (!Number.isSafeInteger(number) || number < 0) {
    await body?.cancel();
    throw new StrangerError(`${response.status} with ${type} of another kind`, response.status);
  }
  return { data: body && { endpoint, number, body }, error: null, response };
}
