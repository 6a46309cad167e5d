import { expect, test, vi } from 'vitest';
import { action, defineFunctions, mutation, query, reject, z } from '../src/index.ts';
import { isAsync } from '../src/middleware.ts';

test.each([mutation, query])('middleware runs in order, and extends a copy of the context', (define) => {
  const first = define.use(({ tenantId }, input) => ({ steps: [tenantId, input] }));
  const second = first.use(() => {}).use(({ steps }) => ({ steps: [...steps, 'second'] }));
  const context = Object.freeze({ tenantId: 7 });
  expect(second(z.any(), (seen) => seen).handler(context, 'in')).toEqual({ tenantId: 7, steps: [7, 'in', 'second'] });
  expect(first(z.any(), ({ steps }) => steps).handler(context, 'in')).toEqual([7, 'in']);
});

test('nothing runs after a rejection, a promise, or a value that is no object', () => {
  const later = vi.fn();
  const run = (returned) =>
    mutation
      .use(() => returned)
      .use(later)(z.any(), later)
      .handler({});
  expect(run(reject('No', 1))).toEqual(reject('No', 1));
  expect(run(Promise.resolve({}))).toBeInstanceOf(Promise);
  for (const value of [false, null, 'no']) expect(() => run(value)).toThrow(`a middleware returned ${value}`);
  expect(later).not.toHaveBeenCalled();
});

test('the runner still recognizes an async function, and finds the line of the definition', () => {
  const plain = query.use(() => {});
  expect(isAsync(plain(z.any(), async () => {}).handler)).toBe(true);
  expect(isAsync(plain.use(async () => {})(z.any(), () => {}).handler)).toBe(true);
  expect(plain.use(() => {})(z.any(), () => {}).site).toContain('middleware.test.ts');
});

test("an action's middleware is awaited", async () => {
  const define = action.use(async (_, name) => (name === '' ? reject('NoName') : { name }));
  const { handler } = define(z.string(), async ({ name }) => name);
  expect([await handler({}, 'ada'), await handler({}, '')]).toEqual(['ada', reject('NoName')]);
});

test('mistakes in a definition are reported', () => {
  const define = mutation.use(() => {});
  expect(() => mutation.use({})).toThrow('must be a function');
  expect(() => defineFunctions({ a: define(z.any()) })).toThrow('second argument must be a function');
  expect(() => define(z.any(), () => {}, { public: 'false' })).toThrow('true or false');
  expect(() => define(z.any(), () => {}, { public: true, role: 'admin' })).toThrow('cannot require the admin role');
});
