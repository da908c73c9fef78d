/** Tests the simulator by injecting each known bug, which the expected invariant must catch. */
import { describe, expect, test } from "bun:test";
import { raftMachine } from "../../src/machines/raft/raft.machine";
import { hunt, isCaught } from "../checker/mutants/hunt";
import { inapplicableMutants, mutants, waiting } from "../checker/mutants/index";
import { type Mutant, overridesOf } from "../checker/mutants/mutant";
import { omissions, omitted } from "../checker/mutants/omissions";
import { playScript } from "../checker/mutants/script";

/** IDs of all known bugs of other Raft implementations, in order. */
const CATALOGUE = `
  M01 M02 M04 M05 M06 M07 M08 M09 M10 M11 M12 M13
  M14 M15 M18 M19 M20 M22 M23 M24 M25 M26 M27 M28 M29 M32
  M33 M34 M35 M36 M37 M38 M39 M40 M61 M62
  M41 M43 M44 M45 M46
  M47 M48 M49 M50 M51 M53
  TF1 TF2 TF3 TF4 TF5
  M54 M55 M56 M57 M58 M59 M60
  J1 J2 J3 J4 J5 J6 J7 J8
  AL1 AL2
  TT1 TT2 TT3 IN1 IN2 IN3
  L1 L2 L3 L4 L5 L6 W1 W2 W3 W4 W5 W6 W7 W8 W9 T1 T2 T3 T4 H1 H2 H3 U1 U2 C1 C2 A1 A2 A3 A4 A5 A6
  A7 A8 A9 B1 B2 BK1 BK2 BK3 E1 E2 K1 K2
  N1 N2 N3 O1 O2 O3 O4 O5 UE1 UE2 X1 X2 X3`;

/** How many random clusters a mutant without a script may survive here. */
const SEEDS_MAX = 30;
/** Number of seeds with which each script runs without its mutant. */
const UNMUTATED_SEEDS = 2;

/** "M22" of "M22s". */
const numberOf = (id: string): string => id.replace(/[a-z]$/, "");

describe("the mutant registry", () => {
  test("lists every bug of the catalogue once", () => {
    const forms = mutants.map(({ id }) => id);
    expect(new Set(forms).size).toBe(forms.length);
    const listed = [
      ...Object.keys({ ...waiting, ...inapplicableMutants }),
      ...new Set(forms.map(numberOf)),
    ];
    expect(listed.sort()).toEqual(CATALOGUE.trim().split(/\s+/).sort());
  });

  test("gives a reason for each omitted bug", () => {
    for (const reason of Object.values({ ...waiting, ...inapplicableMutants })) {
      expect(reason).toMatch(/^.+ .+$/);
    }
  });

  test("has mutants that each override at least one existing rule", () => {
    const { actions, guards } = raftMachine.implementations;
    const known = { actions: Object.keys(actions), guards: Object.keys(guards) };
    for (const mutant of mutants) {
      expect(known.actions).toEqual(expect.arrayContaining(Object.keys(mutant.actions ?? {})));
      expect(known.guards).toEqual(expect.arrayContaining(Object.keys(mutant.guards ?? {})));
      expect(overridesOf(mutant)).not.toBeEmpty();
    }
  });
});

/** Fails if nothing caught the mutant, or if an override never ran because of a wrong name. */
function expectCaught(mutant: Mutant): void {
  const caught = hunt(mutant, SEEDS_MAX);
  const summary = `after ${caught.seeds} seeds: ${caught.violation?.message ?? "no violation"}`;
  expect([summary, isCaught(mutant, caught)]).toEqual([summary, true]);
  for (const [name, count] of caught.runs) expect([name, count > 0]).toEqual([name, true]);
}

describe("mutants are caught", () => {
  for (const mutant of mutants) test(`${mutant.id} ${mutant.bug}`, () => expectCaught(mutant));
});

describe("omitting a rule is detected", () => {
  test("every rule of the chart has a detecting check or a reason for having none", () => {
    const { actions } = raftMachine.implementations;
    expect(Object.keys(omissions).sort()).toEqual(Object.keys(actions).sort());
  });
  for (const mutant of omitted) test(mutant.id, () => expectCaught(mutant));
});

describe("mutant scripts pass without their mutant", () => {
  for (const { id, script } of [...mutants, ...omitted]) {
    if (script === undefined) continue;
    test(id, () => {
      for (let seed = 1; seed <= Math.min(UNMUTATED_SEEDS, script.seedsMax); seed++) {
        playScript(script, `${seed}`, {});
      }
    });
  }
});
