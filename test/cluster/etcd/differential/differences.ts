/**
 * The allowed differences between etcd and Balsa. Each quotes its entry in
 * `docs/reference/etcd.md`.
 */
import { TEST_MS_MAX } from "../../../support/timeouts";
import type { Method, Reply, Request } from "./connection";

export interface Span {
  readonly key: Buffer;
  readonly range_end?: Buffer;
}

/** One request, and the replies of both servers. */
export interface Exchange {
  readonly caller: string;
  /**
   * `events` are the later responses of one watch, and `progress` those to progress requests.
   * `orphan` is the state of a lease after its user was deleted.
   */
  readonly method: Method | "events" | "progress" | "orphan";
  readonly request: Request;
  readonly etcd: Reply;
  readonly balsa: Reply;
  /** The revision of the last compaction that etcd accepted. */
  readonly compactedRevision: number;
  /** Whether etcd accepts the token of the caller. */
  isSignedIn(): Promise<boolean>;
  /** Whether etcd gives the caller this permission. */
  mayRead(span: Span): Promise<boolean>;
  mayWrite(span: Span): Promise<boolean>;
  /** Returns the user that granted a lease, and its keys before the call. */
  readLease(id: bigint): Promise<{ owner: string | undefined; spans: Span[] }>;
}

export interface Difference {
  /** Words that occur in exactly one entry of the manual's lists. */
  readonly quote: string;
  /** Removes a part that may differ from both replies. Returns whether it did differ. */
  erase?(exchange: Exchange): boolean;
  /** Whether the replies may differ as a whole. */
  allows?(exchange: Exchange): boolean | Promise<boolean>;
  /** Why the random calls cannot show this difference. */
  readonly unreachable?: string;
  /** Whether a fast run may not show it. */
  readonly dependsOnTime?: true;
}

export const isDenied = ({ error = "" }: Reply): boolean =>
  /permission denied|user name is empty/.test(error);

export const isUnknown = ({ error = "" }: Reply): boolean =>
  /invalid auth token|user name is empty/.test(error);

/** Applies `change` to both replies. Returns whether it removed different things. */
function eraseWith({ balsa, etcd }: Exchange, change: (reply: Reply) => unknown): boolean {
  return !Bun.deepEquals(change(etcd), change(balsa));
}

/** Replaces the fields that are present with a placeholder, and returns their values. */
const mask = (reply: Reply, ...fields: string[]): unknown[] =>
  fields.map((field) => {
    const value = reply[field];
    if (value !== undefined) reply[field] = "any";
    return value;
  });

const headersIn = (value: unknown): Reply[] =>
  typeof value === "object" && value !== null
    ? Object.entries(value).flatMap(([name, inner]) =>
        name === "header" ? [inner] : headersIn(inner),
      )
    : [];

/** The operations of a request in all branches. A plain call has one. */
function operationsOf({ method, request }: Exchange): Reply[] {
  const inTxn = ({ failure = [], success = [] }: Reply): Reply[] =>
    [...success, ...failure].flatMap((one) => (one.request_txn ? inTxn(one.request_txn) : [one]));
  if (method === "Txn") return inTxn(request);
  if (method === "Range" || method === "Watch") return [{ request_range: request }];
  if (method === "Put") return [{ request_put: request }];
  return method === "DeleteRange" ? [{ request_delete_range: request }] : [];
}

const ZERO = Buffer.of(0);

function contains({ key, range_end: end = Buffer.of() }: Span, other: Buffer): boolean {
  if (end.length === 0) return key.equals(other);
  return key.compare(other) <= 0 && (end.equals(ZERO) || other.compare(end) < 0);
}

/** The ranges that a call reads or compares, and those that it writes. */
function spansOf(exchange: Exchange): { reads: Span[]; writes: Span[] } {
  const comparesIn = ({ compare = [], failure = [], success = [] }: Reply): Span[] => [
    ...compare,
    ...[...success, ...failure].flatMap(({ request_txn = {} }) => comparesIn(request_txn)),
  ];
  const toSpan = ({ key, range_end }: Reply): Span => ({
    key: key.length > 0 ? key : ZERO,
    range_end,
  });
  const operations = operationsOf(exchange);
  const reads = operations.flatMap(({ request_range }) => request_range ?? []);
  const writes = operations.flatMap((one) => one.request_put ?? one.request_delete_range ?? []);
  return {
    reads: [...comparesIn(exchange.request), ...reads].map(toSpan),
    writes: writes.map(toSpan),
  };
}

const depthOf = ({ failure = [], success = [] }: Reply): number =>
  1 +
  Math.max(
    0,
    ...[...success, ...failure].map(({ request_txn }) => (request_txn ? depthOf(request_txn) : 0)),
  );

const withRevision = (reply: Reply, revision: number): Reply => ({
  ...reply,
  header: { ...reply.header, revision: `${revision}` },
});

/** Gives each event a response of its own, without a revision in the header. */
const splitByEvent = (responses: Reply[]): Reply[] =>
  responses.flatMap(
    (one) =>
      one.events?.map((event: Reply) => ({ ...withRevision(one, 0), events: [event] })) ?? one,
  );

const holdsForAll = async (spans: Span[], test: (span: Span) => boolean | Promise<boolean>) =>
  (await Promise.all(spans.map(test))).every(Boolean);

/** The leases that a call uses. */
function leasesOf(exchange: Exchange) {
  const attached = operationsOf(exchange).map(({ request_put }) => request_put?.lease);
  const ids = [exchange.request.ID, ...attached].filter(Boolean);
  return Promise.all(ids.map(exchange.readLease));
}

/** Leaves out the keys of each range that etcd cuts to its limit before it sorts. */
function withoutCutRanges({ method, request }: Exchange, reply: Reply): Reply {
  const inRange = ({ limit, sort_order, sort_target }: Reply, response: Reply): Reply => {
    const isCut =
      sort_order === "NONE" && sort_target !== "KEY" && limit > 0 && response.count > limit + 1;
    return isCut ? { ...response, kvs: response.kvs?.length } : response;
  };
  const inTxn = (txn: Reply, response: Reply): Reply => ({
    ...response,
    responses: response.responses?.map((one: Reply, at: number) => {
      const { request_range, request_txn } =
        txn[response.succeeded ? "success" : "failure"][at] ?? {};
      if (request_range && one.response_range) return inRange(request_range, one.response_range);
      return request_txn && one.response_txn ? inTxn(request_txn, one.response_txn) : one;
    }),
  });
  if (method === "Range") return inRange(request, reply);
  return method === "Txn" ? inTxn(request, reply) : reply;
}

export const DIFFERENCES: readonly Difference[] = [
  {
    quote: "Values that the server chooses",
    erase: (exchange) =>
      eraseWith(exchange, (reply) => [
        headersIn(reply).map((header) => mask(header, "cluster_id", "member_id", "raft_term")),
        mask(reply, "token"),
        exchange.method === "AuthStatus" && [reply.authRevision, delete reply.authRevision],
        exchange.method === "LeaseGrant" && !exchange.request.ID && mask(reply, "ID"),
      ]),
  },
  {
    quote: "order of leases",
    erase: (exchange) =>
      eraseWith(exchange, ({ keys = [], leases = [] }) => {
        const before = [...keys, ...leases];
        keys.sort();
        leases.sort((one: Reply, other: Reply) => one.ID.localeCompare(other.ID));
        return before;
      }),
  },
  {
    quote: "remaining TTL",
    dependsOnTime: true,
    erase({ balsa, etcd, method }) {
      // The calls reach the servers at different times, but a seed takes less than a lease's TTL.
      const isPlausible = ({ grantedTTL, TTL }: Reply) =>
        Number(TTL) <= Number(grantedTTL) && Number(TTL) >= grantedTTL - TEST_MS_MAX / 1000;
      if (method !== "LeaseTimeToLive" || ![etcd, balsa].every(isPlausible)) return false;
      return !Bun.deepEquals(mask(etcd, "TTL"), mask(balsa, "TTL"));
    },
  },
  {
    quote: "confirmation of a watch",
    allows: ({ balsa, etcd, method, request }) =>
      method === "Watch" &&
      request.start_revision > 0 &&
      request.start_revision <= Number(etcd.header?.revision) &&
      Bun.deepEquals(balsa, withRevision(etcd, Math.max(1, request.start_revision - 1))),
  },
  {
    quote: "revision of its last event",
    allows: ({ balsa, etcd, method, request }) =>
      method === "events" &&
      request.start_revision > 0 &&
      Bun.deepEquals(splitByEvent(etcd.responses), splitByEvent(balsa.responses)) &&
      balsa.responses.every(
        ({ events, header }: Reply) => !events || header.revision === events.at(-1).kv.mod_revision,
      ),
  },
  {
    quote: "starts at the compacted revision",
    erase({ balsa, compactedRevision, method, request }) {
      if (method !== "events" || !request.prev_kv) return false;
      if (request.start_revision !== compactedRevision) return false;
      const hasCompactedValue = ({ kv, prev_kv }: Reply) =>
        Number(kv.mod_revision) === compactedRevision &&
        prev_kv?.key === kv.key &&
        Number(prev_kv.mod_revision) < compactedRevision;
      const events = balsa.responses
        .flatMap((response: Reply) => response.events ?? [])
        .filter(hasCompactedValue);
      for (const event of events) delete event.prev_kv;
      return events.length > 0;
    },
  },
  {
    quote: "every 10 minutes",
    dependsOnTime: true,
    erase: (exchange) =>
      exchange.method === "events" &&
      exchange.request.progress_notify === true &&
      eraseWith(exchange, (reply) => {
        const isProgress = ({ header, watch_id, ...others }: Reply) =>
          Object.keys(others).length === 0;
        const count = reply.responses.filter(isProgress).length;
        reply.responses = reply.responses.filter((one: Reply) => !isProgress(one));
        return count;
      }),
  },
  {
    quote: "as unsigned numbers",
    allows: ({ method, request }) =>
      method === "Txn" &&
      request.compare?.some(
        ({ lease, result }: Reply) => lease < 0n && /LESS|GREATER/.test(result),
      ),
  },
  {
    quote: "negative revision",
    allows: (exchange) =>
      exchange.method === "Txn" &&
      /compacted/.test(exchange.etcd.error) &&
      operationsOf(exchange).some(({ request_range }) => request_range?.revision < 0),
  },
  {
    quote: "sorts all keys",
    allows: (exchange) =>
      exchange.etcd.error === undefined &&
      Bun.deepEquals(
        withoutCutRanges(exchange, exchange.etcd),
        withoutCutRanges(exchange, exchange.balsa),
      ),
  },
  {
    quote: "1 MiB per key",
    allows: (exchange) =>
      /at most 1048576 are allowed/.test(exchange.balsa.error) &&
      operationsOf(exchange).some(({ request_put }) => request_put?.key.length > 2 ** 20),
  },
  {
    quote: "including nested ones",
    allows: (exchange) =>
      /at most 128 are allowed/.test(exchange.balsa.error) && operationsOf(exchange).length > 128,
  },
  {
    quote: "nesting depth of four",
    allows: ({ balsa, request }) => /nested more than/.test(balsa.error) && depthOf(request) > 4,
  },
  {
    quote: "Putting and deleting the same key",
    allows(exchange) {
      const operations = operationsOf(exchange);
      const isDeleted = (key: Buffer) =>
        operations.some(({ request_delete_range: span }) => span && contains(span, key));
      return (
        /duplicate key/.test(exchange.balsa.error) &&
        operations.some(({ request_put }) => request_put && isDeleted(request_put.key))
      );
    },
  },
  {
    quote: "need both read and write permission",
    async allows(exchange) {
      if (!isDenied(exchange.balsa) || isDenied(exchange.etcd)) return false;
      if (exchange.method === "LeaseRevoke") {
        const [lease] = await leasesOf(exchange);
        return !(await holdsForAll(lease?.spans ?? [], exchange.mayRead));
      }
      if (exchange.method !== "Txn" && exchange.method !== "DeleteRange") return false;
      return !(await holdsForAll(spansOf(exchange).writes, exchange.mayRead));
    },
  },
  {
    quote: "belongs to the user",
    async allows(exchange) {
      const { balsa, caller, etcd } = exchange;
      if (!isDenied(balsa) || isDenied(etcd)) return false;
      return (await leasesOf(exchange)).some(
        ({ owner }) => owner !== undefined && owner !== caller,
      );
    },
  },
  {
    quote: "`user delete` also revokes",
    allows: ({ balsa, etcd, method }) =>
      method === "orphan" && etcd.exists && etcd.keyCount === 0 && !balsa.exists,
  },
  {
    quote: "Listing leases",
    allows: ({ balsa, caller, method }) =>
      method === "LeaseLeases" && caller !== "root" && isDenied(balsa),
  },
  {
    quote: "`auth status` needs no user",
    allows: ({ balsa, etcd, method }) =>
      method === "AuthStatus" && balsa.enabled && (isDenied(etcd) || isUnknown(etcd)),
  },
  {
    quote: "before anything else",
    async allows(exchange) {
      const { balsa, etcd, isSignedIn, method } = exchange;
      if (!isUnknown(balsa) || (await isSignedIn())) return false;
      if (method === "Watch") return etcd.canceled === true;
      return (
        etcd.error !== undefined ||
        (method === "Txn" && Object.values(spansOf(exchange)).flat().length === 0)
      );
    },
  },
  {
    quote: "both invalid and not permitted",
    allows: ({ balsa, etcd, method }) =>
      /^(User|Role)/.test(method) && isDenied(etcd) && balsa.error?.startsWith("3 "),
  },
  {
    quote: "range that cannot contain a key",
    async allows(exchange) {
      if (!isDenied(exchange.etcd) && !/permission denied/.test(exchange.etcd.cancel_reason))
        return false;
      const { reads, writes } = spansOf(exchange);
      const isEmpty = (span: Span) => !contains(span, span.key);
      const mayRead = (span: Span) => isEmpty(span) || exchange.mayRead(span);
      const mayWrite = (span: Span) => isEmpty(span) || exchange.mayWrite(span);
      if (![...reads, ...writes].some(isEmpty)) return false;
      return (await holdsForAll(reads, mayRead)) && holdsForAll(writes, mayWrite);
    },
  },
  {
    quote: "write permission for one of its keys",
    async allows(exchange) {
      if (!isDenied(exchange.etcd) || exchange.method === "LeaseRevoke") return false;
      if (exchange.method === "LeaseTimeToLive") return false;
      const { reads, writes } = spansOf(exchange);
      if (!(await holdsForAll(reads, exchange.mayRead))) return false;
      if (!(await holdsForAll(writes, exchange.mayWrite))) return false;
      const leases = (await leasesOf(exchange)).filter(({ spans }) => spans.length > 0);
      const rights = await Promise.all(
        leases.map(({ spans }) => Promise.all(spans.map(exchange.mayWrite))),
      );
      return rights.length > 0 && rights.every((ofKeys) => ofKeys.includes(true));
    },
  },
  {
    quote: "as soon as its user loses the permission",
    allows: async ({ balsa, mayRead, method, request }) =>
      method === "events" &&
      balsa.responses.length === 1 &&
      /permission denied/.test(balsa.responses[0].cancel_reason) &&
      !(await mayRead({ ...request, key: request.key.length > 0 ? request.key : ZERO })),
  },
  {
    quote: "If several operations fail",
    allows: (exchange) =>
      exchange.method === "Txn" &&
      /(lease|key) not found/.test(exchange.etcd.error) &&
      /required revision/.test(exchange.balsa.error) &&
      operationsOf(exchange).some(({ request_range }) => request_range?.revision > 0),
  },
  {
    quote: "checks only its first key",
    allows: async (exchange) =>
      exchange.method === "Watch" &&
      exchange.request.range_end.equals(ZERO) &&
      /permission denied/.test(exchange.balsa.cancel_reason) &&
      !(await holdsForAll(spansOf(exchange).reads, exchange.mayRead)),
  },
  {
    quote: "omits the keys",
    async allows({ balsa, etcd, mayRead, method, request }) {
      if (method !== "LeaseTimeToLive" || !request.keys || !isDenied(etcd) || balsa.error)
        return false;
      const spans = (balsa.keys ?? []).map((key: string) => ({ key: Buffer.from(key, "base64") }));
      return holdsForAll(spans, mayRead);
    },
  },
  {
    quote: "Compacting at revision 0 or 1",
    allows: ({ balsa, etcd, method, request }) =>
      method === "Compact" &&
      [0, 1].includes(request.revision) &&
      /compacted/.test(etcd.error) &&
      !balsa.error,
  },
  {
    quote: "`user passwd` fails",
    allows: ({ balsa, etcd, method, request }) =>
      method === "UserChangePassword" && request.name === "cert" && !etcd.error && "error" in balsa,
  },
  {
    quote: "as for a wrong password",
    allows: ({ balsa, etcd, method }) =>
      method === "Authenticate" &&
      /no password user/.test(etcd.error) &&
      /invalid user ID or password/.test(balsa.error),
  },
  { quote: "1 higher than in Balsa's API", unreachable: "It needs Balsa's API." },
  { quote: "equals any spelling of it", unreachable: "It needs Balsa's API." },
  { quote: "rewrites its key once", unreachable: "The Lock service is not called." },
  { quote: "A waiter whose key is deleted", unreachable: "The Lock service is not called." },
  { quote: "only once it is elected", unreachable: "The Election service is not called." },
  { quote: "deletes only a lock's key", unreachable: "The Lock service is not called." },
  { quote: "appear as keys without a lease", unreachable: "It needs Balsa's API." },
  { quote: "`user get` does not show", unreachable: "It needs Balsa's API." },
  { quote: "is compacted automatically", unreachable: "It needs an hour or a restore." },
  { quote: "applies to memory", unreachable: "It needs a full quota." },
  { quote: "numbers of users", unreachable: "It needs many users." },
  { quote: "Passwords are hashed", unreachable: "No reply contains a hash." },
  { quote: "cipher suites", unreachable: "The servers run without TLS." },
  { quote: "`RangeStream`", unreachable: "etcd 3.5 lacks the method." },
  { quote: "An empty `range_end`", unreachable: "The requests omit empty fields." },
  { quote: "has no WebSocket", unreachable: "Only unary calls use the gateway." },
  { quote: "Peer URLs", unreachable: "The Cluster service is not called." },
  { quote: "hashkv", unreachable: "The Maintenance service is not called." },
];
