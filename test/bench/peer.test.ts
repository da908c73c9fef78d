import { expect, test } from "bun:test";
import { whileRunning } from "../../bench/peers/peer";

test("a load fails as soon as its server has exited", async () => {
  const peer = {
    get pids(): number[] {
      throw new Error("redis is not running");
    },
  };
  const retrying = new Promise(() => {});
  await expect(whileRunning(peer, retrying, 1)).rejects.toThrow("redis is not running");
});

test("a load may outlast many checks of a running server", async () => {
  const { promise, resolve } = Promise.withResolvers<string>();
  let checks = 0;
  const peer = {
    get pids(): number[] {
      if (++checks === 3) resolve("done");
      return [1];
    },
  };
  expect(await whileRunning(peer, promise, 1)).toBe("done");
});
