import { expect, test } from "bun:test";
import { Instance } from "../../bench/fleet/instance";

test("a lease counts as lost only if its instance had registered with it", () => {
  const instance = new Instance(0, ["services/0/"], [], undefined);
  instance.onLeaseLost();
  expect(instance.leasesLost).toBe(0);
  instance.isRegistered = true;
  instance.onLeaseLost();
  instance.onLeaseLost();
  expect(instance.leasesLost).toBe(1);
});
