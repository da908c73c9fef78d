import { expect, test } from "bun:test";
import { betterHost } from "../../../../src/ui/dashboard/view/gateway";

test("redirects from a loopback alias to the advertised address", () => {
  expect(betterHost("localhost:8081", "127.0.0.1:8081")).toBe("127.0.0.1:8081");
  expect(betterHost("[::1]:8081", "localhost:8081")).toBe("localhost:8081");
});

test("does not redirect if the advertised address is the same, missing or elsewhere", () => {
  const cases: readonly (readonly [loaded: string, announced: string | null])[] = [
    ["127.0.0.1:8081", "127.0.0.1:8081"],
    ["localhost:8081", null],
    // Behind a tunnel or a proxy, the advertised address may be unreachable.
    ["localhost:9999", "127.0.0.1:8081"],
    ["localhost:8081", "10.0.0.7:8081"],
    ["kv.example:8081", "127.0.0.1:8081"],
    ["localhost:8081", "0.0.0.0:8081"],
  ];
  for (const [loaded, announced] of cases) expect(betterHost(loaded, announced)).toBeNull();
});
