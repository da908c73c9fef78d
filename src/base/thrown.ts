/** Inspects the value of a `catch`, which can be anything. */

/** True also for an error of another realm, as under jest. */
export const isError = (value: unknown): value is Error =>
  value instanceof Error || Object.prototype.toString.call(value) === "[object Error]";

/** Returns the message of any thrown value. */
export function messageOf(error: unknown): string {
  try {
    return String(isError(error) ? error.message : error);
  } catch {
    return "an error that cannot be converted to text";
  }
}
