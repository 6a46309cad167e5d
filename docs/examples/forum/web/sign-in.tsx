import { KimberliteError } from 'kimberlite/functions-client';
import { useState, useTransition } from 'react';
import { setSession, useAction } from './client.js';

const rejections = { NameTaken: { name: 'This name is taken.' }, WrongPassword: { form: 'Wrong name or password.' } };

export function SignIn() {
  const signUp = useAction('signUp');
  const signIn = useAction('signIn');
  const [isNew, setIsNew] = useState(true);
  const [input, setInput] = useState({ name: '', email: '', password: '' });
  const [problems, setProblems] = useState<Record<string, string>>({});
  const [isBusy, start] = useTransition();

  async function submit() {
    try {
      const outcome = await (isNew ? signUp(input) : signIn(input));
      if (outcome.ok) await setSession(outcome.result);
      else setProblems(rejections[outcome.error]);
    } catch (error) {
      if (!(error instanceof KimberliteError)) throw error;
      const fields = error.fields?.length ? error.fields : [{ path: 'form', message: error.message }];
      setProblems(Object.fromEntries(fields.map(({ path, message }) => [path, message])));
    }
  }

  const field = (label: string, name: keyof typeof input, type: string = name) => (
    <label>
      {label}
      <input
        type={type}
        value={input[name]}
        onChange={({ target }) => setInput({ ...input, [name]: target.value })}
        required
      />
      {problems[name] && <span role="alert">{problems[name]}</span>}
    </label>
  );

  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        start(submit);
      }}
    >
      <h2>{isNew ? 'Join to post' : 'Welcome back'}</h2>
      {field('Name', 'name', 'text')}
      {isNew && field('Email', 'email')}
      {field('Password', 'password')}
      {problems.form && <p role="alert">{problems.form}</p>}
      <button type="submit" disabled={isBusy}>
        {isNew ? 'Sign up' : 'Sign in'}
      </button>
      <button type="button" onClick={() => setIsNew(!isNew)}>
        {isNew ? 'I have an account' : 'I am new here'}
      </button>
    </form>
  );
}
