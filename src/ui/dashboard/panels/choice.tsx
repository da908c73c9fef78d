/** A segmented control. It uses radio buttons so that arrow keys work. */
interface ChoiceProps<Value extends string | number> {
  readonly label: string;
  readonly options: readonly { readonly value: Value; readonly title: string }[];
  readonly chosen: Value;
  readonly onChoose: (value: Value) => void;
}

export function Choice<Value extends string | number>(props: ChoiceProps<Value>) {
  const { chosen, label, onChoose, options } = props;
  const name = `choice-${label.toLowerCase().replaceAll(/\W+/g, "-")}`;
  return (
    <fieldset class="choice">
      <legend class="unseen">{label}</legend>
      {options.map(({ title, value }) => (
        <label key={value}>
          <input
            type="radio"
            name={name}
            checked={value === chosen}
            onChange={() => onChoose(value)}
          />
          <span>{title}</span>
        </label>
      ))}
    </fieldset>
  );
}
