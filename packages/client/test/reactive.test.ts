import { expect, it } from 'vitest';
import { startTenant } from './tenant-fixture.ts';

/** Proxies what Vue's `reactive` does: every object without a tag, however deep. */
function reactive<T>(value: T): T {
  if (Object.prototype.toString.call(value) !== '[object Object]' || !Object.isExtensible(value)) return value;
  return new Proxy(value as T & object, { get: (target, key, self) => reactive(Reflect.get(target, key, self)) });
}

it('a client and a watch work inside reactive state', async () => {
  const { db, tenant } = await startTenant();
  await tenant.createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  const state = reactive({ db, watch: tenant.table('t').watch() });
  const table = state.db.tenant(1).table('t');
  await table.insert({ id: 1 });
  expect(await table.get({ id: 1 })).toEqual({ id: 1 });
  expect(await state.db.tenant(1).transact((tx) => tx.table('t').get({ id: 1 }))).toBeDefined();
  const results = reactive(table.live({}))[Symbol.asyncIterator]();
  expect((await results.next()).value.rows).toEqual([{ id: 1 }]);
  state.watch.close();
  expect(await state.watch.batches().next()).toMatchObject({ done: true });
  await state.db.close();
});
