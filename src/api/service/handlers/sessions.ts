/** Opens client sessions. */
import { sessionId } from "../../../model/session";
import type { Handlers } from "../caller";
import { unwrapResult } from "../rejections";

export const sessionHandlers: Handlers<"openSession"> = {
  async openSession(caller, request, timeoutMs) {
    const { index } = unwrapResult("sessionOpened", await caller.execute(request, timeoutMs));
    return sessionId(index, request.command.nonce);
  },
};
