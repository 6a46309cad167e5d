import { type SyntheticEvent, useState, useTransition } from 'react';

interface FormProps<Field extends string> {
  name: string;
  fields?: Field[];
  /** Takes the result of a mutation or of better-auth's client. */
  submit: (values: Record<Field, string>) => Promise<{ ok?: boolean; error?: unknown }>;
}

export function Form<Field extends string>({ name, fields = [], submit }: FormProps<Field>) {
  const [problem, setProblem] = useState('');
  const [isBusy, start] = useTransition();

  function onSubmit(event: SyntheticEvent<HTMLFormElement>) {
    event.preventDefault();
    const values = Object.fromEntries(new FormData(event.currentTarget)) as Record<Field, string>;
    start(async () => {
      const { error } = await submit(values).catch((error: unknown) => ({ error }));
      setProblem(error ? ((error as Error).message ?? JSON.stringify(error)) : '');
    });
  }

  return (
    <form aria-label={name} aria-busy={isBusy} onSubmit={onSubmit}>
      {fields.map((field) => (
        <input key={field} name={field} placeholder={field} type={field === 'password' ? field : 'text'} required />
      ))}
      <button type="submit" disabled={isBusy}>
        {name}
      </button>
      {problem && <p role="alert">{problem}</p>}
    </form>
  );
}
