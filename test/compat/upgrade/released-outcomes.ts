/** How one test of a release ended against this build. */
export interface Outcome {
  readonly name: string;
  readonly status: string;
  readonly message: string;
}

/** A test of a release that must fail against this build. */
export interface Exception {
  readonly file: string;
  /** Its full name, after those of its `describe` blocks. It is empty for a failure outside the tests. */
  readonly test: string;
  /** A part of the failure's message, so that the exception excuses no other failure of that test. */
  readonly failsWith: string;
  /** Why the change is no break for the programs of that release. */
  readonly reason: string;
}

/** The failures of a file that its exceptions do not excuse, and the exceptions that are stale. */
export function problemsOf(outcomes: readonly Outcome[], exceptions: readonly Exception[]): string[] {
  const unexcused = outcomes.filter(
    ({ name, status, message }) =>
      status === 'failed' && !exceptions.some(({ test, failsWith }) => test === name && message.includes(failsWith)),
  );
  // A test may skip itself, for example without a browser. That says nothing about its exception.
  const stale = exceptions.filter(({ test }) =>
    outcomes.every(({ name, status }) => name !== test || status === 'passed'),
  );
  return [
    ...unexcused.map(({ name, message }) => `"${name}" fails: ${message}`),
    ...stale.map(({ test }) => `"${test}" does not fail; remove it from released-exceptions.ts`),
  ];
}
