/** `npm run bench -- --against COMMIT`: the other revision's files, and what the table says. */
import { describe, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { revisionsTable, type SideMeasurement } from "../../bench/against-revision";
import { projectRoot, withRevision } from "../../bench/revision";
import { requires } from "../support/requirements";

const isCheckout = requires(existsSync(join(projectRoot, ".git")), "not a Git checkout");

describe("withRevision", () => {
  test.if(isCheckout)("checks a revision out and removes it afterwards", async () => {
    const folder = await withRevision("HEAD", async (root) => {
      expect(existsSync(join(root, "src/main.ts"))).toBe(true);
      return root;
    });
    expect(existsSync(folder)).toBe(false);
  });
  test.if(isCheckout)("throws an error that names an unknown revision", () => {
    expect(withRevision("no-such-revision", async () => {})).rejects.toThrow("no-such-revision");
  });
});

describe("revisionsTable", () => {
  const measured = (rounds: number): readonly SideMeasurement[] =>
    Array.from({ length: rounds }, (_, at) => at + 1).flatMap((round) =>
      (["present", "base"] as const).flatMap((side) => {
        const factor = side === "present" ? 2 : 1;
        const sets = { ratePerSecond: 1000 * factor * round, cpuMsPerThousand: 90 / factor };
        return [
          { side, round, load: "sets, 64 connections", metrics: sets },
          { side, round, load: "sets, 256 connections", metrics: sets },
          { side, round, load: "sets, 1 connection", metrics: { p50Ms: 1 / factor } },
        ];
      }),
    );
  const rowOf = (rounds: number, title: string) =>
    revisionsTable(measured(rounds), "main")
      .split("\n")
      .find((line) => line.includes(title))
      ?.replaceAll(/ +/g, " ");

  test("shows medians and the paired ratio with its confidence interval", () => {
    expect(rowOf(3, "sets, 64 connections")).toBe(
      "| sets, 64 connections: per second | 4,000 | 2,000 | 2.00× | 2.00–2.00 |",
    );
    expect(rowOf(3, "median latency")).toEndWith("| 0.500 ms | 1.00 ms | 0.50× | 0.50–0.50 |");
    expect(rowOf(3, "CPU of all nodes")).toContain("| 45.0 ms | 90.0 ms | 0.50× |");
  });
  test("shows no ratio for a single round or a missing measurement", () => {
    expect(rowOf(1, "sets, 64 connections")).toContain("| – | takes 2 rounds |");
    expect(rowOf(3, "linearizable gets")).toContain("| – | – | – |");
  });
});
