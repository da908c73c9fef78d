/** Alarms that an operator raises. While one is active, the cluster refuses some writes. */

/** Kinds are stored as their index in this list. Never reorder it. */
export const ALARM_KINDS = [
  /** Refuses writes that add data or leases. */
  "noSpace",
  /** Refuses every change that a client makes to keys and leases, except renewals. */
  "corrupt",
] as const;
export type AlarmKind = (typeof ALARM_KINDS)[number];

export interface Alarm {
  readonly kind: AlarmKind;
  /** The ID of the member that it concerns, or 0. It affects the whole cluster regardless. */
  readonly member: number;
}

/** The most alarms that can be active. It is part of the state machine's rules. */
export const ALARMS_MAX = 64;

export const isSameAlarm = (one: Alarm, other: Alarm): boolean =>
  one.kind === other.kind && one.member === other.member;
