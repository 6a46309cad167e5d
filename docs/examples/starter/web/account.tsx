import { type SyntheticEvent, useState, useTransition } from 'react';
import { auth } from './client.js';

type Fields = Record<'name' | 'email' | 'password', string>;

// A reset link leads back to this page, with a token or an error.
const link = new URLSearchParams(location.search);
if (link.has('token') || link.has('error')) history.replaceState(null, '', location.pathname);

const forms = {
  'Sign in': (fields: Fields) => auth.signIn.email(fields),
  'Sign up': (fields: Fields) => auth.signUp.email(fields),
  'Reset password': ({ email }: Fields) => auth.requestPasswordReset({ email, redirectTo: '/' }),
  'Set password': ({ password }: Fields) =>
    auth.resetPassword({ newPassword: password, token: link.get('token') ?? '' }),
  'Sign out': () => auth.signOut(),
};
type Form = keyof typeof forms;

const confirmations: Partial<Record<Form, string>> = {
  'Reset password': 'If this address has an account, its link is in the server’s log.',
  'Set password': 'Sign in with your new password.',
};

/** `me` is null for a visitor, and undefined while it loads. */
export function Account({ me }: { me: { name: string } | null | undefined }) {
  const [chosen, choose] = useState<Form>(link.has('token') ? 'Set password' : 'Sign in');
  const [notice, setNotice] = useState(link.has('error') ? 'This link is no longer valid.' : '');
  const [isBusy, start] = useTransition();
  const form = me && chosen !== 'Set password' ? 'Sign out' : chosen;

  function submit(event: SyntheticEvent<HTMLFormElement>) {
    event.preventDefault();
    const fields = Object.fromEntries(new FormData(event.currentTarget)) as Fields;
    start(async () => {
      const { error } = await forms[form](fields).catch((error: Error) => ({ error }));
      setNotice(error ? (error.message ?? 'That did not work. Try again.') : (confirmations[form] ?? ''));
      if (!error) choose('Sign in');
    });
  }

  if (me === undefined) return null;
  const autoComplete = form === 'Sign in' ? 'current-password' : 'new-password';
  return (
    <form className="account" onSubmit={submit}>
      {form === 'Sign out' ? (
        <span>Signed in as {me?.name}</span>
      ) : (
        <>
          <nav>
            {(['Sign in', 'Sign up', 'Reset password'] as const).map((name) => (
              <button key={name} type="button" aria-pressed={name === form} onClick={() => choose(name)}>
                {name}
              </button>
            ))}
          </nav>
          {form === 'Sign up' && <input name="name" aria-label="Name" placeholder="Name" required />}
          {form !== 'Set password' && (
            <input name="email" type="email" aria-label="Email" placeholder="Email" required />
          )}
          {form !== 'Reset password' && (
            <input
              name="password"
              type="password"
              aria-label="Password"
              placeholder="Password"
              autoComplete={autoComplete}
              required
            />
          )}
        </>
      )}
      <button type="submit" disabled={isBusy}>
        {form}
      </button>
      {notice && <p role="alert">{notice}</p>}
    </form>
  );
}
