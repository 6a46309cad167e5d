import { AsyncLocalStorage } from 'node:async_hooks';
import { defineFunctions, mutation, z } from '@kimberlite/functions';
import { expect, onTestFinished, test } from 'vitest';
import { startDatabase } from '../src/index.ts';

test('a handler that is terminated in an async context ends neither the test nor its timers, and leaks no store', async () => {
  const user = new AsyncLocalStorage<string>();
  const inContext = AsyncLocalStorage.snapshot();
  const loop = (): never => {
    for (let i = 0; ; i++) clearTimeout(setTimeout(() => {}, 1 + (i % 3)));
  };
  const functions = defineFunctions({
    endless: mutation(z.null(), () => user.run('ada', inContext, loop)),
    user: mutation(z.null(), () => user.getStore() ?? 'nobody'),
  });
  const globals = () => [setTimeout, clearTimeout, process.nextTick, process.emit, process.stdout.write];
  const before = globals();
  const db = await startDatabase({ functions, onLog: () => {} });
  onTestFinished(() => db.close());
  await db.createTenant({ tenantId: 1, name: 'one' });
  const api = db.tenant(1).functions<typeof functions>();

  await expect(api.endless(null)).rejects.toMatchObject({ code: 'FunctionFailed' });
  expect(await api.user(null)).toMatchObject({ result: 'nobody' });
  await Promise.all([1, 2, 3].map((ms) => new Promise((resolve) => setTimeout(resolve, ms))));
  expect(globals()).toEqual(before);
});
