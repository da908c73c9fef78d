/**
 * Responds to each batch of sets once it is durable on two of three disks. Responds to gets
 * immediately with a constant item.
 */
import { Type } from "@sinclair/typebox";
import { Elysia } from "elysia";
import { VALUE_BYTES } from "../load/load";
import { LENGTH_BYTES } from "./follower";
import type { JournalFile } from "./journal-file";

/** Retry interval for connecting to a follower. */
const REDIAL_MS = 50;
/** The quorum of three nodes. */
const QUORUM = 2;

const ITEM = {
  value: "0".repeat(VALUE_BYTES),
  create_revision: 1,
  mod_revision: 1,
  version: 1,
};

interface Waiting {
  readonly text: string;
  readonly respond: (revision: number) => void;
}

export async function lead({
  apiPort,
  file,
  peerPorts,
}: {
  readonly apiPort: number;
  readonly file: JournalFile;
  readonly peerPorts: readonly number[];
}): Promise<void> {
  let waiting: Waiting[] = [];
  let inFlight: readonly Waiting[] = [];
  let isDue = false;
  let revision = 0;
  let batches = 0;
  /** Number of durable batches on each node, the leader first. */
  const durable = [0, ...peerPorts.map(() => 0)];

  const noteDurable = (disk: number, count: number) => {
    durable[disk] = (durable[disk] ?? 0) + count;
    if (inFlight.length === 0 || durable.filter((held) => held >= batches).length < QUORUM) return;
    const done = inFlight;
    inFlight = [];
    for (const { respond } of done) respond(++revision);
    gather();
  };
  const peers = await Promise.all(
    peerPorts.map((port, at) => dial(port, (count) => noteDurable(at + 1, count))),
  );

  const send = () => {
    isDue = false;
    inFlight = waiting;
    waiting = [];
    batches++;
    const text = Buffer.from(inFlight.map((each) => each.text).join(""));
    const frame = new Uint8Array(LENGTH_BYTES + text.length);
    new DataView(frame.buffer).setUint32(0, text.length, true);
    frame.set(text, LENGTH_BYTES);
    for (const peer of peers) {
      if (peer.write(frame) !== frame.length)
        throw new Error("the baseline cannot queue frames for a slow peer");
    }
    file.append(frame, () => noteDurable(0, 1));
  };
  /** Batches all requests that arrive in this turn of the event loop. */
  const gather = () => {
    if (isDue || inFlight.length > 0 || waiting.length === 0) return;
    isDue = true;
    setImmediate(send);
  };

  new Elysia({ normalize: false })
    .get("/standing", () => ({ leads: true }))
    .get("/get/:key", ({ params: { key } }) => ({ key, ...ITEM }), {
      params: Type.Object({ key: Type.String() }),
    })
    .post(
      "/set",
      async ({ body: { key, value } }) => {
        const { promise, resolve } = Promise.withResolvers<number>();
        waiting.push({ text: key + value, respond: resolve });
        gather();
        return { key, revision: await promise };
      },
      { parse: "json", body: Type.Object({ key: Type.String(), value: Type.String() }) },
    )
    .listen({ hostname: "127.0.0.1", port: apiPort });
}

async function dial(port: number, onDone: (count: number) => void) {
  for (;;) {
    try {
      return await Bun.connect({
        hostname: "127.0.0.1",
        port,
        socket: { data: (_, chunk) => onDone(chunk.length) },
      });
    } catch {
      // The follower is not listening yet.
      await Bun.sleep(REDIAL_MS);
    }
  }
}
