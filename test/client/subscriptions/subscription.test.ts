/** The table of states in `subscription.ts`, with fake slots. */
import { expect, mock, test } from "bun:test";
import { Subscription } from "../../../src/client/subscriptions/subscription";

const responseWith = (headers) =>
  new Response(null, { headers: { "x-balsa-cluster": "c1", "x-balsa-node": "1", ...headers } });
const WITH_LEADER = responseWith({ "x-balsa-leader": "1" });
const OPENED = { event: "opened", data: "{}" };
const change = (revision) => ({ event: "change", id: `${revision}`, data: `${revision}` });
const newSlot = () => ({ parts: [], leave: mock(), markServed: mock(), markStale: mock() });

/** A watch that has received revision 7 on `slot`, and has begun to move to `target`. */
function moving() {
  const enqueue = mock();
  const subscription = new Subscription({
    endpoint: "http://a:1",
    topic: { from: 7, isLock: false, members: () => '"key":"k"' },
    timeout: "1s",
    bytes: 10,
    enqueue,
    resolve() {},
    reject() {},
    onEnded() {},
  });
  const slot = newSlot();
  const target = newSlot();
  const deliver = (to, event, response = WITH_LEADER) => subscription.deliver(to, event, response);
  subscription.attach(slot);
  deliver(slot, change(7));
  subscription.attach(target);
  deliver(target, OPENED);
  /** Breaks the connection of `last`, and returns all that the consumer reads. */
  const readUntilBreak = async (last) => {
    subscription.fail(last, "broken", { thrown: new Error("broken") });
    return (await Array.fromAsync(subscription.events())).map(({ data }) => data);
  };
  return { deliver, enqueue, readUntilBreak, slot, subscription, target };
}

test("a move ends with the target's first event after the start, without a duplicate", async () => {
  const { deliver, readUntilBreak, slot, subscription, target } = moving();
  deliver(slot, change(8));
  expect(subscription.isMovable).toBe(false);
  expect(slot.leave).not.toHaveBeenCalled();

  deliver(target, change(8));
  deliver(target, change(9));
  expect(subscription.isMovable).toBe(true);
  expect(slot.leave).toHaveBeenCalledTimes(1);
  expect(await readUntilBreak(target)).toEqual(["7", "8", "9"]);
});

test.each([
  ["fails", ({ subscription, target }) => subscription.fail(target, "refused", { reply: null })],
  ["overflows", ({ deliver, target }) => deliver(target, { event: "overflow", data: "" })],
  ["ends", ({ deliver, target }) => deliver(target, { event: "end", data: "" })],
  ["has no leader", ({ deliver, target }) => deliver(target, change(9), responseWith({}))],
  [
    "is in another cluster",
    ({ deliver, target }) =>
      deliver(target, change(9), responseWith({ "x-balsa-leader": "1", "x-balsa-cluster": "c2" })),
  ],
])("a subscription stays on its slot if the target %s", async (_, disturb) => {
  const move = moving();
  const { deliver, readUntilBreak, slot, target } = move;
  disturb(move);
  expect(target.leave).toHaveBeenCalledTimes(1);
  expect(slot.markStale).toHaveBeenCalledTimes(1);
  expect(slot.leave).not.toHaveBeenCalled();
  deliver(slot, change(8));
  expect(await readUntilBreak(slot)).toEqual(["7", "8"]);
});

test("a failure of the old slot during a move ends the subscription", async () => {
  const { readUntilBreak, slot, subscription, target } = moving();
  expect(await readUntilBreak(slot)).toEqual(["7"]);
  expect(subscription.reason).toBe("broken");
  expect(target.leave).toHaveBeenCalledTimes(1);
});

test("an overflow during a move pauses it until the consumer has read everything", async () => {
  const { deliver, enqueue, slot, subscription, target } = moving();
  deliver(slot, { event: "overflow", data: "" });
  expect(slot.leave).toHaveBeenCalledTimes(1);
  expect(target.leave).toHaveBeenCalledTimes(1);

  const events = subscription.events();
  expect((await events.next()).value.data).toBe("7");
  expect(enqueue).not.toHaveBeenCalled();
  const enqueued = new Promise((resolve) => enqueue.mockImplementation(resolve));
  const next = events.next();
  await enqueued;
  expect(subscription.toJson()).toBe('{"key":"k","from":8}');

  const resumed = newSlot();
  subscription.attach(resumed);
  deliver(resumed, change(8));
  expect((await next).value.data).toBe("8");
});
