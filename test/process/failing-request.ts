/** Preloaded, it lets an assertion fail in every request for the diagnosis of a node. */
import { assert } from "../../src/base/assert";
import { Observatory } from "../../src/observe/observatory";

Observatory.prototype.why = () => {
  assert(false, "told to fail");
  throw new Error("unreachable");
};
