/** Backups and etcd snapshots. A download ends as soon as its caller loses the right to it. */
import { forbidden } from "../../../model/errors";
import type { ServiceRequestOf } from "../../../model/service-request";
import type { Abort, Release } from "../../../model/shares";
import type { Caller, Handlers } from "../caller";

type Kind = "backup" | "image";

export const downloadHandlers: Handlers<Kind> = {
  backup: async (caller, request, timeoutMs) =>
    whileAllowed(caller, request, await caller.execute(request, timeoutMs)),
  image: async (caller, request, timeoutMs) =>
    whileAllowed(caller, request, await caller.execute(request, timeoutMs)),
};

function whileAllowed<Download extends { readonly release: Release }>(
  caller: Caller,
  request: ServiceRequestOf<Kind>,
  download: Download,
): Download {
  let isRevoked = false;
  let abortTransfer: Abort | null = null;
  const stopChecking = caller.whileAllowed(request, () => {
    isRevoked = true;
    abortTransfer?.(forbidden());
  });
  const release = () => {
    stopChecking();
    download.release();
  };
  release.awaitClient = (abort: Abort | null) => {
    abortTransfer = abort;
    if (isRevoked) abort?.(forbidden());
    else download.release.awaitClient?.(abort);
  };
  return { ...download, release };
}
