/** The scale and scroll position of a `ZoomFrame`, and the gestures that change them. */
import { signal } from "@preact/signals";
import type { RefObject } from "preact";
import {
  clampScale,
  type Extent,
  SCALE_DEFAULT,
  scaleToFit,
  scrollToReveal,
  wheelFactor,
  ZOOM_STEP,
} from "../view/zoom";

/** A position in the browser's window. */
interface Point {
  readonly x: number;
  readonly y: number;
}

/** It resizes the drawing without rendering it again, so that a pinch stays smooth. */
export class Viewport {
  readonly scale = signal(SCALE_DEFAULT);
  private size: Extent = { width: 0, height: 0 };
  private followed: string | null = null;
  /** Set by `fit`. The scale then follows the sizes of the frame and the drawing. */
  private isFitted = false;
  /** The distance between two fingers at the last event of a pinch. */
  private spread = 0;

  /** The drawing is the first child of `frame`. */
  constructor(private readonly frame: RefObject<HTMLElement | null>) {}

  /** Call this when the drawing, the followed element or the size of the frame changes. */
  show(size: Extent, followed: string | null): void {
    const isSameDrawing = size.width === this.size.width && size.height === this.size.height;
    this.size = size;
    this.followed = followed;
    // The frame's height depends on the unscaled drawing, so that zooming does not move the page.
    this.frame.current?.style.setProperty("--drawing-height", `${Math.ceil(size.height)}px`);
    if (this.isFitted) this.fit();
    else this.resize(this.scale.peek());
    this.reveal(isSameDrawing ? "auto" : "instant");
  }

  /** Zooms around the middle of the frame, and keeps the followed element in view. */
  zoomTo(scale: number): void {
    const box = this.frame.current?.getBoundingClientRect();
    if (box === undefined) return;
    this.zoomAround({ x: box.left + box.width / 2, y: box.top + box.height / 2 }, scale);
    this.reveal("instant");
  }

  fit(): void {
    const frame = this.frame.current;
    if (frame === null) return;
    // Shrink first, so that scrollbars take no space when the frame is measured.
    this.resize(0);
    this.resize(scaleToFit(this.size, { width: frame.clientWidth, height: frame.clientHeight }));
    this.isFitted = true;
  }

  /** Handles gestures until the returned function is called. */
  listen(): () => void {
    const frame = this.frame.current;
    const listening = new AbortController();
    const options = { signal: listening.signal, passive: false };
    frame?.addEventListener("keydown", (event) => this.onKey(event), options);
    frame?.addEventListener("wheel", (event) => this.onWheel(event), options);
    frame?.addEventListener("touchstart", (event) => this.onTouch(event), options);
    frame?.addEventListener("touchmove", (event) => this.onTouch(event), options);
    frame?.addEventListener("pointerdown", (event) => dragToPan(frame, event), options);
    return () => listening.abort();
  }

  private onKey(event: KeyboardEvent): void {
    // With a modifier, these keys belong to the browser.
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const key = event.key.toLowerCase();
    if (key === "+" || key === "=") this.zoomTo(this.scale.peek() * ZOOM_STEP);
    else if (key === "-") this.zoomTo(this.scale.peek() / ZOOM_STEP);
    else if (key === "0") this.zoomTo(SCALE_DEFAULT);
    else if (key === "f") this.fit();
    else return;
    event.preventDefault();
  }

  /** Browsers report a pinch on a touchpad as a wheel event with Ctrl. */
  private onWheel(event: WheelEvent): void {
    if (!event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    const scale = this.scale.peek() * wheelFactor(event.deltaY);
    this.zoomAround({ x: event.clientX, y: event.clientY }, scale);
  }

  private onTouch(event: TouchEvent): void {
    const [one, other] = [event.touches[0], event.touches[1]];
    if (one === undefined || other === undefined) return;
    if (event.cancelable) event.preventDefault();
    const spread = Math.hypot(one.clientX - other.clientX, one.clientY - other.clientY);
    const middle = { x: (one.clientX + other.clientX) / 2, y: (one.clientY + other.clientY) / 2 };
    if (event.type === "touchmove" && this.spread > 0) {
      this.zoomAround(middle, (this.scale.peek() * spread) / this.spread);
    }
    this.spread = spread;
  }

  /** Changes the scale so that the part of the drawing at `anchor` stays there. */
  private zoomAround({ x, y }: Point, scale: number): void {
    const frame = this.frame.current;
    const drawing = frame?.firstElementChild;
    if (!frame || !drawing) return;
    this.isFitted = false;
    const before = drawing.getBoundingClientRect();
    this.resize(clampScale(scale));
    const after = drawing.getBoundingClientRect();
    const growth = after.width / before.width;
    frame.scrollBy({
      left: after.left + (x - before.left) * growth - x,
      top: after.top + (y - before.top) * growth - y,
      behavior: "instant",
    });
  }

  private resize(scale: number): void {
    const drawing = this.frame.current?.firstElementChild;
    if (!(drawing instanceof HTMLElement)) return;
    drawing.style.width = `${this.size.width * scale}px`;
    drawing.style.height = `${this.size.height * scale}px`;
    this.scale.value = scale;
  }

  /** Scrolls the frame, but never the page, to the followed element. */
  private reveal(behavior: ScrollBehavior): void {
    const frame = this.frame.current;
    const element = this.followed === null ? null : frame?.querySelector(this.followed);
    if (!frame || !element) return;
    const [target, box] = [element.getBoundingClientRect(), frame.getBoundingClientRect()];
    const across = ({ left, right }: DOMRect) => ({ start: left, end: right });
    const down = ({ bottom, top }: DOMRect) => ({ start: top, end: bottom });
    frame.scrollTo({
      left: frame.scrollLeft + scrollToReveal(across(target), across(box)),
      top: frame.scrollTop + scrollToReveal(down(target), down(box)),
      behavior,
    });
  }
}

/** Scrolls the frame with the mouse until its button is released. */
function dragToPan(frame: HTMLElement, start: PointerEvent): void {
  // A press on a scrollbar targets the frame itself.
  if (start.pointerType !== "mouse" || start.button !== 0 || start.target === frame) return;
  const [left, top] = [frame.scrollLeft + start.clientX, frame.scrollTop + start.clientY];
  const pan = ({ clientX, clientY }: PointerEvent) =>
    frame.scrollTo({ left: left - clientX, top: top - clientY, behavior: "instant" });
  const dragging = new AbortController();
  const options = { signal: dragging.signal };
  addEventListener("pointermove", pan, options);
  addEventListener("pointerup", () => dragging.abort(), options);
  addEventListener("pointercancel", () => dragging.abort(), options);
}
