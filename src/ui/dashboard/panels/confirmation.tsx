/** Asks for confirmation; Escape cancels. */
import { useSignal } from "@preact/signals";
import { useModal } from "./use-modal";

interface ConfirmationProps {
  readonly title: string;
  /** Describes the effect of the action. */
  readonly description: string;
  /** The label of the confirm button. */
  readonly confirmLabel: string;
  readonly isDestructive?: boolean;
  readonly choices?: {
    readonly label: string;
    readonly options: readonly { readonly value: string; readonly title: string }[];
  };
  readonly onConfirm: (choice: string) => Promise<void>;
  /** Runs after the action, and after a cancel. */
  readonly onDone: () => void;
}

export function Confirmation(props: ConfirmationProps) {
  const {
    choices,
    confirmLabel,
    isDestructive = false,
    onConfirm,
    onDone,
    description,
    title,
  } = props;
  const dialog = useModal();
  const choice = useSignal("");
  const isBusy = useSignal(false);
  const confirm = async () => {
    if (isBusy.value) return;
    isBusy.value = true;
    await onConfirm(choice.value);
    onDone();
  };
  return (
    <dialog ref={dialog} aria-labelledby="confirmation-title" onClose={onDone}>
      <h3 id="confirmation-title">{title}</h3>
      <p>{description}</p>
      {choices !== undefined && (
        <label class="field">
          <span class="field-name">{choices.label}</span>
          <select onChange={(event) => (choice.value = event.currentTarget.value)}>
            {choices.options.map((option) => (
              <option key={option.value} value={option.value}>
                {option.title}
              </option>
            ))}
          </select>
        </label>
      )}
      <div class="dialog-buttons">
        <button type="button" onClick={onDone}>
          Cancel
        </button>
        <button
          type="button"
          class={isDestructive ? "grave" : "main"}
          disabled={isBusy.value}
          onClick={confirm}
        >
          {isBusy.value ? "Working…" : confirmLabel}
        </button>
      </div>
    </dialog>
  );
}
