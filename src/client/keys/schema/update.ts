/** `update` with a schema whose output can differ from the stored value. */
import type { StandardSchema } from "../../arguments/schema";
import { parseValue, storable } from "../../arguments/storable";
import { invalidValue } from "../../http/error-mapping";
import type { SchemaIssue } from "../../model/errors";
import { JsonText, type NewValue, type StoredValue } from "../../model/values";
import { Probe } from "./probe";
import {
  type Difference,
  isContainer,
  issueAt,
  looksLikeInput,
  pathKey,
  Reading,
  readCopy,
  textOf,
  valueAt,
} from "./reading";
import { type Unchanged, WriteBack } from "./write-back";

/** The value to store, and what a read of it returns. */
export interface Updated {
  readonly next: NewValue;
  readonly output: unknown;
}

const REPLACED = "the schema replaces the stored value when it reads it";

export class SchemaUpdate {
  constructor(
    private readonly key: string,
    private readonly stored: StoredValue | undefined,
    private readonly schema: StandardSchema<unknown>,
    private readonly change: (value: unknown) => Promise<unknown>,
  ) {}

  /** Throws `invalid_value` if it is unclear what to store. */
  async run(): Promise<Updated> {
    let writeBack = await this.runChange(null);
    if (writeBack.doubt !== null || writeBack.mayHaveCopies()) {
      const probe = new Probe(await this.read(), writeBack.result);
      await probe.run(this.change);
      // As after a conflict, the last run is the one that is stored.
      writeBack = await this.runChange(probe);
    }
    const { doubt, result, unchanged } = writeBack;
    if (doubt !== null) this.refuse(doubt);
    const replaced = unchanged.find(({ difference }) => difference.kind === "replaced");
    if (replaced) this.refuse(issueAt(replaced.difference.path, REPLACED));

    const added = unchanged.filter(({ difference }) => difference.kind === "added");
    const updated = await this.validate(writeBack.build(false)).catch((error: unknown) => {
      // An object may have moved to a place where its field has no default.
      if (added.length === 0) throw error;
      return this.validate(writeBack.build(true)).catch(() => Promise.reject(error));
    });
    const altered = unchanged.filter((field) => !isReadBack(field, updated.output));
    await this.checkAltered(altered, writeBack);
    this.checkChanged(result, altered, updated.output);
    return updated;
  }

  private async runChange(probe: Probe | null): Promise<WriteBack> {
    const reading = await this.read();
    const concealing = reading.differences.find(concealsData);
    if (concealing) this.refuse(issueAt(concealing.path, REPLACED));
    return new WriteBack(reading, await this.change(reading.output), probe);
  }

  /** Each run gets its own output, because it can change that in place. */
  private read(): Promise<Reading> {
    return Reading.of(this.key, this.stored, this.schema);
  }

  private async validate(value: unknown): Promise<Updated> {
    const next = storable(value);
    return { next, output: await readCopy(this.key, parseValue(next), this.schema) };
  }

  /**
   * Checks the unchanged fields that are now read differently. That is right for a field that the
   * schema always computes, and for a default that differs in each read, such as the time. If a
   * default follows other fields, the function may or may not have wanted to keep its old value.
   */
  private async checkAltered(altered: readonly Unchanged[], writeBack: WriteBack): Promise<void> {
    if (altered.length === 0 || this.stored === undefined) return;
    const kept = await this.validate(writeBack.build(true)).catch(() => null);
    const reread = { value: await readCopy(this.key, this.stored, this.schema) };
    for (const field of altered) {
      const { kind, path, text } = field.difference;
      if (kind !== "added") {
        this.refuse(issueAt(field.path, "the schema would no longer read this value as before"));
      }
      const isStable = textOf(valueAt(reread, path)) === text;
      if (isStable && kept !== null && isReadBack(field, kept.output)) {
        this.refuse(issueAt(field.path, "the default of this field would change"));
      }
    }
  }

  /** A changed value is input. If it has the type of the output, it may have been meant as that. */
  private checkChanged(result: unknown, altered: readonly Unchanged[], output: unknown): void {
    const checked = new Set(altered.map(({ path }) => pathKey(path)));
    const isChecked = ({ path }: Difference) =>
      path.some((_, at) => checked.has(pathKey(path.slice(0, at + 1))));
    const written = result instanceof JsonText ? parseValue(result) : result;
    const { differences } = new Reading(written, output);
    const misread = differences.find((one) => looksLikeInput(one) && !isChecked(one));
    const problem = "the schema would read the new value as a different one";
    if (misread) this.refuse(issueAt(misread.path, problem));
  }

  private refuse(issue: SchemaIssue): never {
    throw invalidValue(this.key, [issue], "not_applied", "was not updated");
  }
}

const isReadBack = ({ difference, path }: Unchanged, output: unknown): boolean =>
  textOf(valueAt({ value: output }, path)) === difference.text;

/** Whether any change could erase data that the function never saw, such as filtered items. */
function concealsData({ kind, read, stored }: Difference): boolean {
  if (kind === "replaced") return isContainer(stored) || read === undefined;
  if (kind !== "converted" || !isContainer(stored)) return false;
  return !Array.isArray(stored) || stored.some(isContainer);
}
