/** Whether an element is on the screen, so that hidden ones need no requests. */
import { useSignal } from "@preact/signals";
import type { RefObject } from "preact";
import { useEffect, useState } from "preact/hooks";

export function useIsVisible(ref: RefObject<Element | null>): boolean {
  const [isVisible, setIsVisible] = useState(false);
  useEffect(() => {
    const element = ref.current;
    if (element === null) return;
    const observer = new IntersectionObserver((entries) => {
      setIsVisible(entries.at(-1)?.isIntersecting ?? false);
    });
    observer.observe(element);
    return () => observer.disconnect();
  }, [ref]);
  return isVisible;
}

/** Whether the browser shows this tab. */
export function useIsTabShown(): boolean {
  const isShown = useSignal(!document.hidden);
  useEffect(() => {
    const update = () => {
      isShown.value = !document.hidden;
    };
    document.addEventListener("visibilitychange", update);
    return () => document.removeEventListener("visibilitychange", update);
  }, []);
  return isShown.value;
}
