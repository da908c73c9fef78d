/** etcd's alarms: those that an operator has raised, and NOSPACE while this node is full. */
import { type Alarm, type AlarmKind, isSameAlarm } from "../../model/alarm";
import type { PublicNodeState } from "../service/service";
import type { Call } from "./calls";
import { etcdError } from "./errors";
import type { Draft, Message } from "./protocol/messages";

export const ALARM_NAMES = { noSpace: "NOSPACE", corrupt: "CORRUPT" } as const;
const KINDS_BY_NAME: Partial<Record<Message<"AlarmRequest">["alarm"], AlarmKind>> = {
  NOSPACE: "noSpace",
  CORRUPT: "corrupt",
};

/** The alarm for a full disk or memory quota clears by itself. */
export function activeAlarms({ status }: PublicNodeState): readonly Alarm[] {
  const { hasFreeDiskSpace, quota } = status.storageUsage();
  const own = { kind: "noSpace", member: status.vitals().id } as const;
  const isFull = !hasFreeDiskSpace || quota?.state === "full";
  const isListed = status.alarms.some((alarm) => isSameAlarm(alarm, own));
  return isFull && !isListed ? [...status.alarms, own] : status.alarms;
}

export async function handleAlarm(
  request: Message<"AlarmRequest">,
  call: Call,
): Promise<Draft<"AlarmResponse">> {
  await call.send({ kind: "catchUp" });
  const alarms = request.action === "GET" ? list(request, call) : await change(request, call);
  return {
    header: call.headers.current(),
    alarms: alarms.map(({ kind, member }) => ({
      memberID: BigInt(member),
      alarm: ALARM_NAMES[kind],
    })),
  };
}

const list = ({ alarm }: Message<"AlarmRequest">, { service }: Call): readonly Alarm[] =>
  activeAlarms(service.node).filter(({ kind }) => alarm === "NONE" || alarm === ALARM_NAMES[kind]);

/** Returns the alarm that was raised or cleared, if any. */
async function change(request: Message<"AlarmRequest">, call: Call): Promise<readonly Alarm[]> {
  const { action, memberID } = request;
  const kind = KINDS_BY_NAME[request.alarm];
  if (kind === undefined || (action !== "ACTIVATE" && action !== "DEACTIVATE")) return [];
  const alarm = { kind, member: Number(memberID) };
  const isActive = action === "ACTIVATE";
  const wasActive = call.service.node.status.alarms.some((one) => isSameAlarm(one, alarm));
  // `etcdctl alarm disarm` also names the alarm of a full disk, which is not in the log.
  if (!isActive && !wasActive) return [];
  if (!Number.isSafeInteger(alarm.member)) throw etcdError("memberNotFound");
  await call.send({
    kind: "alarm",
    command: { op: "alarm", idempotencyKey: null, alarm, isActive },
  });
  return [alarm];
}
