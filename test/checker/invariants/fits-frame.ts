import { defaultFrameLimits } from "../../../src/codec/frames";
import { FITS_FRAME } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * A link never sends a message that exceeds a frame, so such an entry would block the log forever.
 * On streams that shows as a lack of progress. The message network has no frames, and needs this.
 */
export const fitsFrame: Invariant = {
  name: FITS_FRAME,
  watch({ cluster }, violate) {
    const { frameBytesMax } = { ...defaultFrameLimits, ...cluster.recipe.linkLimits };
    return {
      onSent({ id }, { bytes: { length } }) {
        if (length > frameBytesMax) violate(`node ${id} sends ${length} bytes of ${frameBytesMax}`);
      },
    };
  },
};
