/** A stub node that responds immediately, so that only the front ends are measured. */

import type { NodeHandle } from "../../src/actors/node-handle";
import { NO_ACCESS } from "../../src/model/access";
import { clusterId, logIndex, nodeId, revision, term } from "../../src/model/types";
import { RequestMetrics } from "../../src/observe/requests";
import { bunClock } from "../../src/platform/clock";
import { createCryptography } from "../../src/platform/cryptography";
import { Service } from "../../src/service/service";
import { keyAt, setCommand } from "./sample-data";

const command = setCommand(0);
const item = {
  key: keyAt(0),
  value: command.op === "set" ? command.value : { kind: "text" as const, text: "" },
  createRevision: revision(1),
  modRevision: revision(1),
  version: 1,
};
const vitals = {
  id: nodeId(1),
  clusterId: clusterId("0123456789abcdef0123456789abcdef"),
  leaderId: nodeId(1),
  term: term(1),
  revision: revision(1),
};
const decision = { revision: revision(1), term: term(1), index: logIndex(1) };
const written = { kind: "txn", succeeded: true, nested: [], changes: 1, results: [], ...decision };
const found = { items: [item], count: 1, more: false, revision: revision(1), stalenessMs: null };

/** Has only the members that a set and a get use. */
export const stubNode = {
  execute: (request: { kind: string }, _: unknown, done: (response: object) => void) =>
    done(request.kind === "txn" ? written : found),
  access: NO_ACCESS,
  admitsWrites: true,
  status: {
    vitals: () => vitals,
    announcedApiAddresses: () => [],
    hasHistory: true,
    isCaughtUp: true,
    leaving: false,
    stopping: false,
  },
} as unknown as NodeHandle;

export const stubService = new Service(stubNode, {
  clock: bunClock,
  cryptography: createCryptography(),
  requests: new RequestMetrics(),
  onInternalError: (error) => {
    throw error;
  },
});
