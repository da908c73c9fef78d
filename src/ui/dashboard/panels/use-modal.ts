/** Opens a dialog as a modal, and returns the focus to its opener when it is removed. */
import { useEffect, useRef } from "preact/hooks";

export function useModal() {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    const opener = document.activeElement;
    dialog.current?.showModal();
    return () => {
      // The rest of the page cannot take the focus until the dialog has left the document.
      queueMicrotask(() => {
        const isFocusLost = document.activeElement === document.body;
        if (isFocusLost && opener instanceof HTMLElement) opener.focus();
      });
    };
  }, []);
  return dialog;
}
