/** Raises and clears alarms. */
import type { Handlers } from "../caller";
import { unwrapResult } from "../rejections";

export const alarmHandlers: Handlers<"alarm"> = {
  alarm: async (caller, request, timeoutMs) =>
    unwrapResult("alarmSet", await caller.execute(request, timeoutMs)),
};
