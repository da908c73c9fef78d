import { expect, test } from "bun:test";
import { RetryState } from "../../../src/client/calls/retry-state";
import { clientError } from "../../../src/client/http/error-mapping";

/** Returns the error of a write whose attempts fail with these codes and outcomes. */
function finalErrorOf(...attempts) {
  const retries = new RetryState({ retryPolicy: "repeatable" }, 3);
  const failures = attempts.map(([code, outcome]) =>
    clientError(code, retries.describeAttempt("a:1"), { detail: code, outcome, retryable: true }),
  );
  for (const failure of failures) retries.recordFailure(failure);
  const { code, facts } = retries.finalError(failures.at(-1));
  return [code, facts.outcome];
}

const NOT_ENABLED = ["not_enabled", "not_applied"];

test.each(["timeout", "no_leader"])("a last attempt's %s does not hide not_enabled", (code) => {
  expect(finalErrorOf(NOT_ENABLED, [code, "not_applied"])).toEqual(NOT_ENABLED);
});

test("not_enabled does not hide an attempt that may have been applied", () => {
  expect(finalErrorOf(NOT_ENABLED, ["timeout", "unknown"])).toEqual(["timeout", "unknown"]);
  expect(finalErrorOf(["timeout", "unknown"], NOT_ENABLED, ["timeout", "not_applied"])).toEqual([
    "outcome_unknown",
    "unknown",
  ]);
});

test("without an idempotency key, a refusal does not hide an earlier attempt", () => {
  // The first attempt to revoke a lease may be why the second finds none.
  const attempts = [
    ["no_answer", "unknown"],
    ["lease_not_found", "not_applied"],
  ];
  expect(finalErrorOf(...attempts)).toEqual(["outcome_unknown", "unknown"]);
});
