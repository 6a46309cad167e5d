import { expect, it } from 'vitest';
import { KimberliteError } from '../src/session/failure.ts';

it('a subclass of KimberliteError can assign its own fields', () => {
  const fields = [{ path: 'name', message: 'is missing' }];
  const from = { code: 'InvalidCommand', message: '', outcome: 'not-applied', retryable: false } as const;
  class FormError extends KimberliteError {
    constructor() {
      super({ details: { fields }, ...from });
      Object.assign(this, { fields: { name: 'is missing' } });
    }
  }
  expect(new FormError().fields).toEqual({ name: 'is missing' });
  expect(new KimberliteError({ details: { fields }, ...from }).fields).toEqual(fields);
  expect(new KimberliteError(from).fields).toEqual([]);
});

it('instanceof holds across copies of the SDK, and is unchanged for subclasses and other values', async () => {
  const { KimberliteError: Copy } = await import('../src/session/failure.ts?copy');
  const from = { code: 'Timeout', message: '', outcome: 'unknown', retryable: false } as const;
  class Own extends KimberliteError {}
  class OfCopy extends Copy {}
  const classesOf = (value: unknown) => [KimberliteError, Copy, Own, OfCopy].map((each) => value instanceof each);
  expect(Copy).not.toBe(KimberliteError);
  expect(classesOf(new KimberliteError(from))).toEqual([true, true, false, false]);
  expect(classesOf(new Copy(from))).toEqual([true, true, false, false]);
  expect(classesOf(new Own(from))).toEqual([true, true, true, false]);
  expect(classesOf(new OfCopy(from))).toEqual([true, true, false, true]);
  const lookalike = Object.assign(new Error(), new Copy(from));
  for (const other of [null, undefined, 'text', Object.create(null), lookalike, { ...new Copy(from) }, Copy.prototype])
    expect(classesOf(other)).toEqual([false, false, false, false]);
});
