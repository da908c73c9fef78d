/** `update` with a schema whose output can differ from the stored value. */
import { isAnyJsonText } from "../../../base/json/parts";
import type { StandardSchema } from "../../arguments/schema";
import { parseValue, storable } from "../../arguments/storable";
import { invalidValue } from "../../http/error-mapping";
import type { SchemaIssue } from "../../model/errors";
import type { NewValue, StoredValue } from "../../model/values";
import { Probe } from "./probe";
import {
  concealsData,
  type Difference,
  hasText,
  issueAt,
  looksLikeInput,
  pathKey,
  Reading,
  readCopy,
  valueAt,
} from "./reading";
import { type Unchanged, WriteBack } from "./write-back";

/** The value to store, and what a read of it returns. */
export interface Updated {
  readonly next: NewValue;
  readonly output: unknown;
}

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
    if (writeBack.needsProbe()) {
      const probe = new Probe(await this.read(), writeBack.result);
      await probe.run(this.change);
      // As after a conflict, the last run is the one that is stored.
      writeBack = await this.runChange(probe);
    }
    const { doubt, result, unchanged } = writeBack;
    if (doubt !== null) this.refuse(doubt);
    const added = unchanged.filter(({ difference }) => difference.kind === "added");
    let updated = await this.validate(writeBack.build()).catch((error: unknown) => {
      // An object may have moved to a place where its field has no default.
      if (added.length === 0) throw error;
      return this.validate(writeBack.build(added)).catch(() => Promise.reject(error));
    });
    const altered = unchanged.filter((field) => !isReadBack(field, updated.output));
    const drawn = await this.findDrawnDefaults(altered, writeBack);
    if (drawn.length > 0) updated = await this.validate(writeBack.build(drawn));
    this.checkChanged(result, altered, updated.output);
    return updated;
  }

  private async runChange(probe: Probe | null): Promise<WriteBack> {
    const reading = await this.read();
    const concealing = reading.differences.find(concealsData);
    const problem = "the schema replaces the stored value when it reads it";
    if (concealing) this.refuse(issueAt(concealing.path, problem));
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
   * Decides about the unchanged fields that would now be read differently:
   *
   * - A field that the schema always computes is not stored.
   * - A default that differs in each read, such as a random ID, is stored. These are returned.
   * - A default that follows other fields is refused, because the function may have set it.
   */
  private async findDrawnDefaults(
    altered: readonly Unchanged[],
    writeBack: WriteBack,
  ): Promise<Unchanged[]> {
    if (altered.length === 0) return [];
    const moved = altered.find(({ difference }) => difference.kind !== "added");
    if (moved) this.refuse(issueAt(moved.path, "the schema would no longer read this as before"));
    const withAll = await this.validate(writeBack.build(altered)).catch(() => null);
    const defaults = altered.filter((field) => withAll && isReadBack(field, withAll.output));
    const { output } = await this.read();
    const follower = defaults.find(({ difference }) =>
      isReadBack({ difference, path: difference.path }, output),
    );
    if (follower) this.refuse(issueAt(follower.path, "the default of this field would change"));
    return defaults;
  }

  /** A changed value is input. If it has the type of the output, it may have been meant as that. */
  private checkChanged(result: unknown, altered: readonly Unchanged[], output: unknown): void {
    const checked = new Set(altered.map(({ path }) => pathKey(path)));
    const isChecked = ({ path }: Difference) =>
      path.some((_, at) => checked.has(pathKey(path.slice(0, at + 1))));
    const written = isAnyJsonText(result) ? parseValue(storable(result)) : result;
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
  hasText(valueAt({ value: output }, path), difference.text);
