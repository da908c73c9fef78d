import { describe, expect, test } from "bun:test";
import { Deadlines } from "../../src/actors/requests/deadlines";
import { MemoryBudget, type Release } from "../../src/actors/requests/memory-budget";
import { overloaded, RequestError } from "../../src/model/errors";
import { StillClock } from "../still-clock";

const MIB = 2 ** 20;

/** A budget of 2 MiB, and how those who wanted some of it fared. */
function budgetOf2MiB() {
  const clock = new StillClock();
  const budget = new MemoryBudget({
    clock,
    deadlines: new Deadlines(clock),
    limits: { lineMax: 3, largeBytesMax: 2 * MIB },
    refusal: overloaded("full", null),
  });
  const told: string[] = [];
  const releases: Release[] = [];
  const acquire = (name: string, bytes = MIB, byMs = 5000) =>
    budget.acquire(
      () => bytes,
      byMs,
      (end) => {
        const isRefused = end instanceof RequestError;
        told.push(`${name} ${isRefused ? end.code : "begins"}`);
        if (!isRefused) releases.push(end);
      },
    );
  return { acquire, budget, clock, releases, told };
}

describe("the memory of large requests", () => {
  test("lets one begin in each later turn of the loop", () => {
    const { acquire, clock, told } = budgetOf2MiB();
    const turns: string[][] = [];
    const look = () => {
      turns.push(told.splice(0));
      if (turns.length < 4) clock.defer(look);
    };
    acquire("first");
    acquire("second");
    look();
    clock.settle();
    expect(turns).toEqual([[], ["first begins"], ["second begins"], []]);
  });

  test("makes others wait until some is given back", () => {
    const { acquire, clock, releases, told } = budgetOf2MiB();
    for (const name of ["first", "second", "third"]) acquire(name);
    clock.settle();
    expect(told).toEqual(["first begins", "second begins"]);
    releases[0]?.();
    clock.settle();
    expect(told).toEqual(["first begins", "second begins", "third begins"]);
  });

  test("is given back once, however often that is said", () => {
    const { acquire, clock, releases, told } = budgetOf2MiB();
    for (const name of ["first", "second", "third"]) acquire(name);
    clock.settle();
    acquire("fourth");
    releases[0]?.();
    releases[0]?.();
    clock.settle();
    expect(told).toEqual(["first begins", "second begins", "third begins"]);
  });

  test("is refused when the time is up, when too many wait, and when the node stops", () => {
    const { acquire, budget, clock, told } = budgetOf2MiB();
    acquire("first", 2 * MIB);
    clock.settle();
    acquire("second", MIB, 300);
    clock.advance(310);
    for (const name of ["third", "fourth", "fifth", "sixth"]) acquire(name);
    budget.stop();
    const stopped = ["third", "fourth", "fifth"].map((name) => `${name} shutting_down`);
    expect(told).toEqual(["first begins", "second overloaded", "sixth overloaded", ...stopped]);
  });
});
