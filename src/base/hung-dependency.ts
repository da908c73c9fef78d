/** A path outside the data directory, a name lookup or a server that does not respond. */
export interface HungDependency {
  /** Such as "the audit log /var/log/balsa.jsonl". */
  readonly name: string;
  /** A clause that states what does not work meanwhile. */
  readonly effect: string;
  readonly forMs: number;
}
