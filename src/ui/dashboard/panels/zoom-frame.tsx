/**
 * A frame that zooms and pans a drawing. It is an ordinary scroll container, so the browser pans it
 * by touch, wheel and arrow keys, and scrolls the page on at its ends.
 */
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { type Extent, SCALE_DEFAULT, SCALE_MAX, SCALE_MIN, ZOOM_STEP } from "../view/zoom";
import { useSize } from "./use-size";
import { Viewport } from "./viewport";

interface ZoomFrameProps {
  readonly label: string;
  /** The size of the drawing at the default scale. */
  readonly size: Extent;
  /** A selector for the part of the drawing that is kept in view, or null for none. */
  readonly followed: string | null;
  readonly tools: ComponentChildren;
  /** The drawing, which must fill its parent. */
  readonly children: ComponentChildren;
}

export function ZoomFrame({ children, followed, label, size, tools }: ZoomFrameProps) {
  const frame = useRef<HTMLElement>(null);
  const viewport = useMemo(() => new Viewport(frame), []);
  const frameSize = useSize(frame);
  useEffect(() => viewport.listen(), []);
  useLayoutEffect(
    () => viewport.show(size, followed),
    [size.width, size.height, followed, frameSize],
  );
  return (
    <div class="zoom">
      <ZoomButtons viewport={viewport} tools={tools} />
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: Justification: it scrolls. */}
      <section ref={frame} class="zoom-frame" tabIndex={0} aria-label={label}>
        <div class="zoom-drawing">{children}</div>
      </section>
    </div>
  );
}

/** A button at its limit is not `disabled`, because it would lose the keyboard focus. */
function ZoomButtons({ tools, viewport }: { tools: ComponentChildren; viewport: Viewport }) {
  const scale = viewport.scale.value;
  const percent = `${Math.round(scale * 100)}%`;
  return (
    <div class="zoom-tools">
      <p class="zoom-hint">
        <span class="zoom-hint-mouse">Drag to pan. Hold Ctrl and scroll to zoom.</span>
        <span class="zoom-hint-touch">Drag or pinch.</span>
      </p>
      {tools}
      <button
        type="button"
        aria-label="Zoom out"
        title="Zoom out (-)"
        aria-disabled={scale <= SCALE_MIN}
        onClick={() => viewport.zoomTo(scale / ZOOM_STEP)}
      >
        −
      </button>
      <button
        type="button"
        class="zoom-scale"
        aria-label={`${percent}: reset the zoom`}
        title="Reset the zoom (0)"
        onClick={() => viewport.zoomTo(SCALE_DEFAULT)}
      >
        {percent}
      </button>
      <button
        type="button"
        aria-label="Zoom in"
        title="Zoom in (+)"
        aria-disabled={scale >= SCALE_MAX}
        onClick={() => viewport.zoomTo(scale * ZOOM_STEP)}
      >
        +
      </button>
      <button type="button" title="Show the whole chart (F)" onClick={() => viewport.fit()}>
        Fit
      </button>
    </div>
  );
}
