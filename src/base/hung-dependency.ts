/** A file, directory or name lookup outside the data directory that does not respond. */
export interface HungDependency {
  /** Such as "the audit log /var/log/balsa.jsonl". */
  readonly name: string;
  /** A clause that states what does not work meanwhile. */
  readonly effect: string;
  readonly forMs: number;
}
