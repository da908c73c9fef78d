import { describe, expect, test } from "bun:test";
import { Outbox } from "../../../src/actors/dispatch/outbox";
import { defaultLimits } from "../../../src/actors/limits";
import { nodeId } from "../../../src/model/types";

const LEADER = nodeId(2);

/** An outbox that records the numbers of the messages it sends. */
function sending(heldMessagesMax = defaultLimits.heldMessagesMax) {
  const sent: number[] = [];
  const send = (_: unknown, [number = -1]: Uint8Array) => sent.push(number) > 0;
  const outbox = new Outbox({ send }, { heldMessagesMax });
  return { outbox, sent, post: (number: number) => outbox.send(LEADER, new Uint8Array([number])) };
}

describe("the outbox", () => {
  test("sends immediately while no hard state is pending", () => {
    const { post, sent } = sending();
    post(1);
    expect(sent).toEqual([1]);
  });

  test("holds a copy, so that the caller can reuse its buffer", () => {
    const { outbox, sent } = sending();
    const buffer = Buffer.of(1);
    outbox.hardStateRequested();
    outbox.send(LEADER, buffer);
    buffer[0] = 2;
    outbox.hardStateDurable();
    expect(sent).toEqual([1]);
  });

  test("holds messages in order until the last hard state is durable", () => {
    const { outbox, post, sent } = sending();
    outbox.hardStateRequested();
    post(1);
    outbox.hardStateRequested();
    post(2);
    outbox.hardStateDurable();
    expect(sent).toEqual([]);
    outbox.hardStateDurable();
    expect(sent).toEqual([1, 2]);
    post(3);
    expect(sent).toEqual([1, 2, 3]);
  });

  test("holds at most heldMessagesMax messages and drops the oldest", () => {
    const { outbox, post, sent } = sending(3);
    outbox.hardStateRequested();
    for (const number of [1, 2, 3, 4, 5]) post(number);
    outbox.hardStateDurable();
    expect(sent).toEqual([3, 4, 5]);
  });
});
