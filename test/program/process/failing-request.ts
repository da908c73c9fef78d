/** A preload script that makes an assertion fail in every request for a node's diagnostics. */

import { NodeMonitor } from "../../../src/actors/observe/node-monitor";
import { assert } from "../../../src/base/assert";

NodeMonitor.prototype.why = () => {
  assert(false, "told to fail");
  throw new Error("unreachable");
};
