import { kindOf } from "../../../src/codec/messages";
import type { KvState } from "../../../src/store/kv/kv-state";
import { CORRUPTION_DETECTED } from "../check-names";
import type { Mutant } from "./mutant";
import { wrongCopy } from "./wrong-copy";

/** The number of the request for a member's hashes. */
const STATE_MARKS = 37;

export const statesNeverCompared: Mutant = {
  id: "states-never-compared",
  bug: "Members never compare their states, so a diverged node keeps serving.",
  source: "etcd-io/etcd#13766",
  caughtBy: [CORRUPTION_DETECTED],
  ports: (countCall) => ({
    wrapTransport: (transport) => ({
      ...transport,
      send(to, message) {
        if (kindOf(message) !== STATE_MARKS) return transport.send(to, message);
        countCall();
        return false;
      },
    }),
  }),
  // One node applies a write as if its value had changed on the way.
  script: wrongCopy(({ projection }) => {
    const state: KvState = Reflect.get(projection, "state");
    state.put = function put(id, item) {
      Reflect.deleteProperty(this, "put");
      const bytes = new TextEncoder().encode("wrong");
      this.put(id, { ...item, value: { kind: "text", bytes, start: 0, end: bytes.length } });
    };
  }),
};
