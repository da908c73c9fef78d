/** The arithmetic of zooming and scrolling a drawing inside a frame. */

export interface Extent {
  readonly width: number;
  readonly height: number;
}

/** An interval on one axis. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** The scale at which the smallest label is 12 px high. */
export const SCALE_DEFAULT = 1;
export const SCALE_MIN = 0.2;
export const SCALE_MAX = 3;
/** The factor of one click or key press. */
export const ZOOM_STEP = 1.25;

export const clampScale = (scale: number): number =>
  Math.min(SCALE_MAX, Math.max(SCALE_MIN, scale));

/** Returns the scale at which the whole drawing is visible. A small drawing is not enlarged. */
export const scaleToFit = (drawing: Extent, frame: Extent): number =>
  clampScale(Math.min(SCALE_DEFAULT, frame.width / drawing.width, frame.height / drawing.height));

/** A target that is closer than this to an edge is centered, so that its arrows are visible. */
const EDGE_MARGIN = 32;

/**
 * Returns how far to scroll to center `target`, or 0 if it is well inside `frame`. A target that is
 * larger than the frame shows its start, where its title is.
 */
export function scrollToReveal(target: Span, frame: Span): number {
  if (target.end - target.start > frame.end - frame.start) return target.start - frame.start;
  const isInside =
    target.start >= frame.start + EDGE_MARGIN && target.end <= frame.end - EDGE_MARGIN;
  return isInside ? 0 : (target.start + target.end - frame.start - frame.end) / 2;
}

const WHEEL_DELTA_MAX = 25;
const WHEEL_SENSITIVITY = 0.01;

/** Returns the zoom factor of a wheel event. A mouse sends much larger deltas than a touchpad. */
export const wheelFactor = (delta: number): number =>
  Math.exp(-Math.max(-WHEEL_DELTA_MAX, Math.min(WHEEL_DELTA_MAX, delta)) * WHEEL_SENSITIVITY);
