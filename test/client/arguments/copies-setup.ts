/** What the quick and the slow tests of `copies` share. */

export const A = "http://a:1";
export const schema = { "~standard": { validate: async (value) => ({ value }) } };
/** Arguments share these with the client by design. */
const isShared = (value) => value === schema || value instanceof AbortSignal;

const inTransaction = (pick) => (client, use) => client.transact((tx) => use(pick(tx)));
/** The file of each class, and a function that passes an instance to `use`. */
export const CLASSES = {
  Client: ["client.ts", (client, use) => use(client)],
  Namespace: ["namespace.ts", (client, use) => use(client)],
  "Namespace with a schema": [
    "namespace.ts",
    (client, use) => use(client.namespace("n/", { schema })),
  ],
  Accounts: ["admin/accounts.ts", (client, use) => use(client.accounts)],
  Members: ["admin/members.ts", (client, use) => use(client.members)],
  Inspection: ["admin/inspection.ts", (client, use) => use(client.inspection)],
  Leases: ["coordination/leases.ts", (client, use) => use(client.leases)],
  Lease: ["coordination/renewed-lease.ts", (client, use) => client.lease().then(use)],
  Registration: [
    "coordination/registration.ts",
    (client, use) => client.register("r", 1).then(use),
  ],
  Mirror: ["keys/mirror.ts", (client, use) => client.mirror("k").then(use)],
  Queue: ["queue/queue.ts", (client, use) => use(client.queue("mail", { schema }))],
  DeadLetters: ["queue/queue.ts", (client, use) => use(client.queue("mail").deadLetters)],
  QueueWorker: [
    "queue/worker.ts",
    (client, use) =>
      client
        .queue("idle")
        .work(() => {})
        .then(use),
  ],
  Transaction: ["transact.ts", inTransaction((tx) => tx)],
  TransactionQueue: ["queue/transaction-queue.ts", inTransaction((tx) => tx.queue("mail"))],
};

/** Lends objects to a call, and changes all their parts afterwards. */
export class Loan {
  /** What the client has read after `change`. */
  readonly lateReads = [];
  private readonly changes = [];
  private isChanged = false;

  lend(value, path: string) {
    if (typeof value !== "object" || value === null || isShared(value)) return value;
    if (value instanceof Uint8Array) {
      const bytes = value.slice();
      this.changes.push(() => bytes.fill(255));
      return bytes;
    }
    const copy = Array.isArray(value) ? [] : {};
    for (const [name, part] of Object.entries(value)) {
      copy[name] = this.lend(part, `${path}.${name}`);
      this.changes.push(() => Object.assign(copy, { [name]: "changed" }));
    }
    const traps = ["get", "has", "ownKeys"].map((trap) => [
      trap,
      (...all) => {
        if (this.isChanged) this.lateReads.push(`${trap} ${path} ${String(all[1] ?? "")}`);
        return Reflect[trap](...all);
      },
    ]);
    return new Proxy(copy, Object.fromEntries(traps));
  }

  change(): void {
    for (const change of this.changes) change();
    this.isChanged = true;
  }
}
