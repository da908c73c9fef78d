/** Logs failed sign-ins: the first at once, and the rest as one line a minute. */
import type { Clock } from "../../../actors/runtime/clock";

export const SUMMARY_MS = 60_000;

export type SignInFailure =
  "wrong password" | "unknown account" | "invalid or expired token" | "too many attempts";

export type ReportFailedSignIns = (facts: {
  readonly account: string | null;
  readonly reason: SignInFailure;
  readonly attempts: number;
}) => void;

export class SignInLog {
  /** Failures since the last line, by account and reason. Unknown names share one entry. */
  readonly #unlogged = new Map<string, { count: number }>();

  constructor(
    private readonly clock: Clock,
    private readonly report: ReportFailedSignIns,
  ) {}

  /** `account` is null unless it exists: an unknown name may be a mistyped password. */
  record(account: string | null, reason: SignInFailure): void {
    const key = `${reason}:${account ?? ""}`;
    const known = this.#unlogged.get(key);
    if (known !== undefined) {
      known.count++;
      return;
    }
    const unlogged = { count: 1 };
    const flush = () => {
      if (unlogged.count === 0) {
        this.#unlogged.delete(key);
        return;
      }
      this.report({ account, reason, attempts: unlogged.count });
      unlogged.count = 0;
      this.clock.setTimeout(flush, SUMMARY_MS);
    };
    this.#unlogged.set(key, unlogged);
    flush();
  }
}
