/** A preload script that makes an assertion fail in every request for a node's diagnostics. */

import { assert } from "../../../src/base/assert";
import { NodeMonitor } from "../../../src/observe/node-monitor";

NodeMonitor.prototype.why = () => {
  assert(false, "told to fail");
  throw new Error("unreachable");
};
