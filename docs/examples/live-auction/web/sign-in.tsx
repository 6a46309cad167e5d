import { type SyntheticEvent, useState } from 'react';
import { auth } from './client.js';

export function SignIn() {
  const [isNew, setIsNew] = useState(true);
  const [problem, setProblem] = useState('');

  async function submit(event: SyntheticEvent<HTMLFormElement>) {
    event.preventDefault();
    const fields = Object.fromEntries(new FormData(event.currentTarget)) as Record<
      'name' | 'email' | 'password',
      string
    >;
    const request = isNew ? auth.signUp.email(fields) : auth.signIn.email(fields);
    const { error } = await request.catch((error: Error) => ({ error }));
    setProblem(error ? (error.message ?? 'That did not work. Try again.') : '');
  }

  return (
    <form className="card narrow" onSubmit={submit}>
      {isNew && <input name="name" aria-label="Name" placeholder="Name" maxLength={30} required />}
      <input name="email" type="email" aria-label="Email" placeholder="Email" required />
      <input name="password" type="password" aria-label="Password" placeholder="Password" required />
      <button type="submit">{isNew ? 'Sign up' : 'Sign in'}</button>
      <button type="button" onClick={() => setIsNew(!isNew)}>
        {isNew ? 'I have an account' : 'I am new here'}
      </button>
      {problem && <p role="alert">{problem}</p>}
    </form>
  );
}
