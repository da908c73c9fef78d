/** The parts of the page header that all pages share. */
import { useSignal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { Choice } from "./choice";

/** The logo: three nodes, one of which is the leader. */
export function Logo() {
  return (
    <svg class="mark" viewBox="0 0 24 24" aria-hidden="true">
      <path d="M12 5 5 18.5M12 5l7 13.5M5 18.5h14" />
      <circle cx="12" cy="5" r="3.4" />
      <circle cx="5" cy="18.5" r="2.5" />
      <circle cx="19" cy="18.5" r="2.5" />
    </svg>
  );
}

type Theme = "auto" | "light" | "dark";
const THEME_KEY = "balsa-theme";
const themes = [
  { value: "auto", title: "Auto" },
  { value: "light", title: "Light" },
  { value: "dark", title: "Dark" },
] as const;

/** Returns null where the browser denies storage, as it does in a sandboxed frame. */
function findStorage(): Storage | null {
  try {
    return localStorage;
  } catch {
    return null;
  }
}

const storedTheme = (): Theme => {
  const theme = findStorage()?.getItem(THEME_KEY);
  return theme === "light" || theme === "dark" ? theme : "auto";
};

export function ThemeSelector() {
  const theme = useSignal<Theme>(storedTheme());
  useEffect(() => {
    document.documentElement.dataset.theme = theme.value;
  }, [theme.value]);
  const choose = (chosen: Theme) => {
    theme.value = chosen;
    findStorage()?.setItem(THEME_KEY, chosen);
  };
  return <Choice label="Theme" options={themes} chosen={theme.value} onChoose={choose} />;
}
