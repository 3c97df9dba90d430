import type { JSX } from 'preact';
import type { Connection } from './connection.ts';

export function Login({ connection }: { readonly connection: Connection }): JSX.Element {
  const loginError = connection.loginError.value;
  return (
    <>
      <div class="caption">
        <h1>This cluster requires a login.</h1>
        <p class="more" role="alert">
          {loginError === '' ? 'You will see what this user may read.' : loginError}
        </p>
      </div>
      <form
        class="login"
        onSubmit={(event) => {
          event.preventDefault();
          const fields = new FormData(event.currentTarget);
          connection.logIn(fields.get('user') as string, fields.get('password') as string);
        }}
      >
        <label>
          User
          <input name="user" autocomplete="username" required />
        </label>
        <label>
          Password
          <input name="password" type="password" autocomplete="current-password" />
        </label>
        <button type="submit" class="act main">
          <span>Log in</span>
        </button>
      </form>
    </>
  );
}
