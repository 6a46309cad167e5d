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
