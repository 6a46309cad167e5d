import { expect, test } from 'vitest';
import { defineFunctions, mutation, query, z } from '../src/index.ts';
import { Cooldown } from '../src/runtime/index.ts';
import { call, Primary } from './primary.ts';

const user = (subject) => ({ subject, role: 'call', issuer: null });

test('after a termination every call waits briefly, and those of the same caller and function wait longer', () => {
  let nowMs = 0;
  let isTerminated = false;
  // The runner reads the clock after a handler, which is where this sandbox ends the run.
  const sandbox = {
    nowMs: () => (isTerminated ? expect.unreachable() : 0),
    run: (work) => {
      try {
        return (work(), 'done');
      } catch {
        isTerminated = false;
        return 'timed-out';
      }
    },
  };
  const app = defineFunctions({
    spin: query(z.boolean(), (_, isEndless) => (isTerminated = isEndless)),
    other: mutation(z.any(), () => true),
  });
  const primary = new Primary(app, [], sandbox, new Cooldown(() => nowMs));
  const outcomes = () =>
    [
      primary.ask('spin', false, user('ada')),
      primary.ask('spin', false, user('bob')),
      ...primary.send([call('other')], user('ada')),
    ].map((outcome) => outcome.scope ?? 'ran');
  expect(primary.ask('spin', true, user('ada'))).toMatchObject({ code: 'FunctionFailed' });
  expect(outcomes()).toEqual(['batch', 'batch', 'batch']);
  nowMs = 30;
  expect(outcomes()).toEqual(['batch', 'ran', 'ran']);
  nowMs = 300;
  expect(outcomes()).toEqual(['ran', 'ran', 'ran']);
});
