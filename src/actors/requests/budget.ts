/** Records who holds how much of one budget of a node. See `model/shares.ts` for the rule. */
import type { BudgetName, BudgetUsage, Holder } from "../../model/shares";

export class Budget {
  used = 0;
  readonly #held = new Map<Holder, number>();

  constructor(
    readonly name: BudgetName,
    readonly capacity: number,
  ) {}

  /** Adds to a holder's amount. A negative amount returns it. */
  add(holder: Holder, amount: number): void {
    const held = (this.#held.get(holder) ?? 0) + amount;
    if (held === 0) this.#held.delete(holder);
    else this.#held.set(holder, held);
    this.used += amount;
  }

  usage(): BudgetUsage {
    const holders = Array.from(this.#held, ([holder, amount]) => ({ holder, amount }));
    holders.sort((a, b) => b.amount - a.amount);
    return { name: this.name, capacity: this.capacity, used: this.used, holders };
  }
}
