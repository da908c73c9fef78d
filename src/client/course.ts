/** Remembers a call from try to try, and concludes what is true of all its tries. */
import type { Call } from "./call";
import type { ClientError } from "./errors";
import { fault, isDenial, type Tried } from "./faults";

/** Decided by the replicated state, under the call's own key: so for every try of it. */
const DECIDED: ReadonlySet<string> = new Set(["precondition_failed", "idempotency_mismatch"]);

/** No other try is made, whatever the failure says of itself: a lock is waited for at the node. */
const FINAL: ReadonlySet<string> = new Set(["aborted", "wrong_cluster", "lock_held"]);

/** Failures without an answer of a node: no server, another one, or one that rejects this page. */
const ABSENT: ReadonlySet<string> = new Set([
  "unreachable",
  "unexpected_answer",
  "forbidden_origin",
]);

/** Whether a failure is specific to the endpoint, so that another one may succeed. */
export const isNodeFailure = ({ code, facts }: ClientError): boolean =>
  ABSENT.has(code) || code === "no_answer" || (facts.status ?? 0) >= 500;

export class Course {
  failures = 0;
  /** Whether an earlier try may have been applied, though nobody has said so. */
  private isInDoubt = false;
  /** The last failure of an endpoint that could be connected to. */
  private told: ClientError | null = null;
  /** The failures of endpoints where no node was met. */
  private readonly absences = new Map<string, ClientError>();
  private hasMetNode = false;
  private readonly failedEndpoints = new Set<string | null>();

  constructor(
    private readonly call: Pick<Call<unknown>, "confirmsDenial" | "idempotencyKey" | "repetition">,
    private readonly endpointCount: number,
  ) {}

  /** Whether every endpoint was tried, and no node was met. */
  get isNobodyThere(): boolean {
    return !this.hasMetNode && this.absences.size === this.endpointCount;
  }

  /** A try of this call at `endpoint`, through `proxy` if there is one. */
  tryAt(endpoint: string, proxy: string | null = null): Tried {
    const { idempotencyKey = null, repetition } = this.call;
    return { endpoint, idempotencyKey, isRead: repetition === "read", proxy };
  }

  /** Notes a failed try; true where another may follow. */
  goesOnAfter(failed: ClientError): boolean {
    const { endpoint, outcome, retryable } = failed.facts;
    this.failures++;
    this.failedEndpoints.add(endpoint);
    if (failed.code !== "unreachable") this.told = failed;
    if (FINAL.has(failed.code)) return false;
    if (ABSENT.has(failed.code)) {
      this.absences.set(endpoint ?? "", failed);
    } else {
      this.hasMetNode = true;
    }
    const mayBeMadeTwice = outcome === "unknown" && this.call.repetition === "repeatable";
    const mayHelp = retryable || mayBeMadeTwice || this.mayDifferElsewhere(failed);
    const goesOn = mayHelp && !this.hasStrangersOnly;
    if (goesOn && outcome === "unknown") this.isInDoubt = true;
    return goesOn;
  }

  /** What to say of the call after its `last` failure: an outcome that is true of all its tries. */
  conclusion(last: ClientError): ClientError {
    const said = this.told ?? this.nobodyReached(last);
    const { detail, endpoint, outcome, status } = said.facts;
    if (!this.isInDoubt || outcome === "unknown" || DECIDED.has(said.code)) return said;
    const isOwn = said.code === "aborted" || said.code === "wrong_cluster";
    return fault(isOwn ? said.code : "outcome_unknown", this.tryAt(endpoint ?? ""), {
      detail: `${detail}; an earlier try may have been applied`,
      outcome: "unknown",
      retryable: false,
      ...(status !== null && { status }),
    });
  }

  /** Whether a failure that its node calls final is worth one try at each other endpoint. */
  private mayDifferElsewhere(failed: ClientError): boolean {
    if (this.failedEndpoints.size === this.endpointCount) return false;
    if (isDenial(failed)) return this.call.confirmsDenial === true;
    return this.call.repetition === "read" && isNodeFailure(failed);
  }

  /** Waiting is in vain then: a gateway's 502 passes when its node is back, a log-in page stays. */
  private get hasStrangersOnly(): boolean {
    const stays = ({ code, facts }: ClientError) =>
      code !== "unreachable" && (facts.status ?? 0) < 500;
    return this.isNobodyThere && [...this.absences.values()].every(stays);
  }

  private nobodyReached({ facts }: ClientError): ClientError {
    const reasons = [...this.absences.values()].map(({ facts: { detail } }) => detail);
    return fault("unreachable", this.tryAt(facts.endpoint ?? ""), {
      detail: `no node can be reached: ${reasons.join(", ")}`,
      outcome: "not_applied",
      retryable: true,
    });
  }
}
