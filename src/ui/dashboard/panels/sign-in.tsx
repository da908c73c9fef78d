/** The sign-in form, shown when authentication is enabled. */
import { useSignal } from "@preact/signals";
import { token } from "../live/session";
import { usePage } from "./page-context";
import { Panel } from "./panel";

export function SignIn() {
  const { cluster } = usePage();
  const typed = useSignal("");
  const signIn = (event: Event) => {
    event.preventDefault();
    cluster.signIn(typed.value.trim());
  };
  return (
    <Panel id="sign-in" title="Sign in">
      <form class="sign-in" onSubmit={signIn}>
        <label class="field">
          <span class="field-name">Token, or name:password</span>
          <input
            type="password"
            autocomplete="current-password"
            required
            value={typed.value}
            onInput={(event) => {
              typed.value = event.currentTarget.value;
            }}
          />
        </label>
        <button type="submit" class="main">
          Sign in
        </button>
      </form>
      {token.value !== "" && <p role="alert">The token or password is invalid.</p>}
    </Panel>
  );
}
