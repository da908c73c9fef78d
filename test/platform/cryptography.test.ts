/** New passwords are hashed one at a time. */
import { expect, spyOn, test } from "bun:test";
import { createCryptography } from "../../src/platform/cryptography";

test("a hash starts after the previous one has ended, even if that failed", async () => {
  const events: string[] = [];
  using _hash = spyOn(Bun.password, "hash").mockImplementation(async (password) => {
    events.push(`start ${password}`);
    await Bun.sleep(1);
    events.push(`end ${password}`);
    if (password === "a") throw new Error("no memory");
    return `hash of ${password}`;
  });
  const { hashPassword } = createCryptography();
  const results = await Promise.allSettled([hashPassword("a"), hashPassword("b")]);
  expect(results).toMatchObject([{ status: "rejected" }, { value: "hash of b" }]);
  expect(events).toEqual(["start a", "end a", "start b", "end b"]);
});
