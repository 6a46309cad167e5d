import { type ReactNode, type SyntheticEvent, useState } from 'react';

const explanations: Record<string, string> = {
  Closed: 'The lot has closed.',
  TooLow: 'Bid more than the current price.',
  NotAMember: 'Join this lot from the list first.',
  Removed: 'The seller has removed you from this room.',
};
export const explain = (code: string): string => explanations[code] ?? code;

interface Props {
  send: (field: (name: string) => string) => Promise<{ ok: true } | { ok: false; error: string }>;
  children: ReactNode;
}

/** Sends its fields, and shows why that was refused. It does not wait, so the user can go on during a failover. */
export function Form({ send, children }: Props) {
  const [problem, setProblem] = useState('');
  function submit(event: SyntheticEvent<HTMLFormElement>) {
    event.preventDefault();
    const data = new FormData(event.currentTarget);
    event.currentTarget.reset();
    send((name) => String(data.get(name))).then(
      (outcome) => setProblem(outcome.ok ? '' : explain(outcome.error)),
      (error: Error) => setProblem(error.message),
    );
  }
  return (
    <form onSubmit={submit} autoComplete="off">
      {children}
      {problem && <p role="alert">{problem}</p>}
    </form>
  );
}
