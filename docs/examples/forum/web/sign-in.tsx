import { useState, useTransition } from 'react';
import { auth } from './client.js';

export function SignIn() {
  const [isNew, setIsNew] = useState(true);
  const [input, setInput] = useState({ username: '', email: '', password: '' });
  const [problem, setProblem] = useState('');
  const [isBusy, start] = useTransition();

  async function submit() {
    const request = isNew ? auth.signUp.email({ name: input.username, ...input }) : auth.signIn.email(input);
    const { error } = await request.catch((error: Error) => ({ error }));
    setProblem(error ? (error.message ?? 'That did not work. Try again.') : '');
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
      {isNew && field('Name', 'username', 'text')}
      {field('Email', 'email')}
      {field('Password', 'password')}
      {problem && <p role="alert">{problem}</p>}
      <button type="submit" disabled={isBusy}>
        {isNew ? 'Sign up' : 'Sign in'}
      </button>
      <button type="button" onClick={() => setIsNew(!isNew)}>
        {isNew ? 'I have an account' : 'I am new here'}
      </button>
    </form>
  );
}
