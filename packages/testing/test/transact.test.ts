import { type ConnectOptions, connect, defineTable, type ReadingTransaction, type Tenant } from '@kimberlite/client';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { startDatabase, type TestDatabase } from '../src/index.ts';

const accounts = defineTable('accounts', { columns: { id: 'int', balance: 'int', note: 'text?' }, primaryKey: ['id'] });
const orders = defineTable('orders', {
  columns: { id: 'int', customer: 'int', amount: 'int' },
  primaryKey: ['id'],
  indexes: { by_customer: { columns: ['customer'] } },
});

let node: TestDatabase;
let lastTenantId = 100;
beforeAll(async () => {
  node = await startDatabase();
});
afterAll(() => node.close());

/** A new tenant in which accounts 1 to 3 have a balance of 100. */
async function openShop(): Promise<Tenant> {
  const tenantId = ++lastTenantId;
  await node.createTenant({ tenantId, name: `shop${tenantId}` });
  const shop = node.tenant(tenantId);
  await shop.migrate([accounts, orders]);
  await shop.table(accounts).insertMany([1, 2, 3].map((id) => ({ id, balance: 100 })));
  return shop;
}

async function anotherClient({ tenantId }: Tenant, options: Partial<ConnectOptions> = {}): Promise<Tenant> {
  const db = await connect({ endpoints: [node.endpoint], ...options });
  onTestFinished(() => db.close());
  return db.tenant(tenantId);
}

const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const balanceOf = async (from: Tenant | ReadingTransaction, id: number): Promise<number> =>
  (await (from as Tenant).table(accounts).get({ id }))?.balance ?? Number.NaN;
const positionOf = async (shop: Tenant): Promise<number> => (await shop.table(accounts).query()).position;
const addOne = async (tx: ReadingTransaction): Promise<number> => {
  const balance = (await balanceOf(tx, 1)) + 1;
  tx.table(accounts).update({ id: 1 }, { balance });
  return balance;
};

/** Runs a transaction in whose first run `meanwhile` follows `read`. Returns what each run read. */
async function disturbed<T>(
  shop: Tenant,
  read: (tx: ReadingTransaction) => Promise<T>,
  meanwhile: () => Promise<unknown> = async () => undefined,
): Promise<T[]> {
  const seen: T[] = [];
  const run = async (tx: ReadingTransaction): Promise<void> => {
    if (seen.push(await read(tx)) === 1) await meanwhile();
    if (seen.length > 3) throw new Error('every run conflicts');
    tx.publish('done', null);
  };
  await shop.transact(run);
  return seen;
}

describe('isolation', () => {
  test('twenty concurrent orders stay within a credit limit', async () => {
    const shop = await openShop();
    const place = (id: number): Promise<boolean> =>
      shop.transact(async (tx) => {
        const { rows } = await tx
          .table(orders)
          .query({ where: { customer: 1 }, aggregates: { sum: { sum: 'amount' } } });
        if ((rows[0]?.sum ?? 0) + 30_000 > 100_000) return false;
        tx.table(orders).insert({ id, customer: 1, amount: 30_000 });
        return true;
      });
    expect((await Promise.all(range(20).map(place))).filter(Boolean)).toHaveLength(3);
    expect((await shop.table(orders).query()).rows).toHaveLength(3);
  });

  test('a key that was absent conflicts once it exists', async () => {
    const shop = await openShop();
    const insert = () => shop.table(accounts).insert({ id: 9, balance: 1 });
    expect(await disturbed(shop, (tx) => balanceOf(tx, 9), insert)).toEqual([Number.NaN, 1]);
  });

  test('there is no write skew', async () => {
    const shop = await openShop();
    const withdraw = (id: number): Promise<void> =>
      shop.transact(async (tx) => {
        const [a, b] = await Promise.all([balanceOf(tx, 1), balanceOf(tx, 2)]);
        if (a + b >= 150) tx.table(accounts).increment({ id }, { balance: -150 });
      });
    await Promise.all([withdraw(1), withdraw(2)]);
    expect((await balanceOf(shop, 1)) + (await balanceOf(shop, 2))).toBe(50);
  });

  test('other rows, other columns and other tenants cause no conflict', async () => {
    const [shop, other] = await Promise.all([openShop(), openShop()]);
    const read = (tx: ReadingTransaction) => tx.table(accounts).get({ id: 1 }, { select: ['balance'] });
    const meanwhile = async (): Promise<void> => {
      await shop.table(accounts).update({ id: 1 }, { note: 'new' });
      await shop.table(accounts).delete({ id: 2 });
      await other.table(accounts).update({ id: 1 }, { balance: 7 });
    };
    expect(await disturbed(shop, read, meanwhile)).toEqual([{ balance: 100 }]);
    expect(await other.transact(addOne)).toBe(8);
    expect(await balanceOf(shop, 1)).toBe(100);
  });

  test('a read-only callback sees one snapshot, runs once and writes nothing to the log', async () => {
    const shop = await openShop();
    const before = await positionOf(shop);
    const balances = await shop.transact(async (tx) => {
      const first = balanceOf(tx, 1);
      const second = balanceOf(tx, 2);
      await first;
      await shop.table(accounts).updateWhere({}, {}, { add: { balance: 1 } });
      return Promise.all([first, second, balanceOf(tx, 3)]);
    });
    expect(balances).toEqual([100, 100, 100]);
    expect(await positionOf(shop)).toBe(before + 1);
  });

  test('a snapshot that has left the history causes a new run, even if the callback catches the error', async () => {
    const shop = await openShop();
    await node.exec({ type: 'SetRetention', tenantId: shop.tenantId, retainBytes: 1_000, retainSeconds: null });
    let runs = 0;
    const balance = await shop.transact(async (tx) => {
      await balanceOf(tx, 1);
      const note = 'x'.repeat(2_000);
      if (++runs === 1) await Promise.all(range(200).map(() => shop.table(accounts).update({ id: 3 }, { note })));
      return balanceOf(tx, 2).catch(() => 'lost');
    });
    expect({ runs, balance }).toEqual({ runs: 2, balance: 100 });
  });

  test('a table that is newer than the snapshot causes a new run, and a missing one does not', async () => {
    const shop = await openShop();
    let runs = 0;
    const ended = shop.transact(async (tx) => {
      await balanceOf(tx, 1);
      if (++runs === 1) await shop.createTable('newer', { columns: { id: 'int' }, primaryKey: ['id'] });
      await tx.table('newer').query();
      await tx.table('none').query();
    });
    await expect(ended).rejects.toMatchObject({ code: 'TableNotFound', details: { table: 'none' } });
    expect(runs).toBe(2);
  });
});

describe('digests', () => {
  const columns = {
    id: 'int',
    int: 'int?',
    float: 'float?',
    text: 'text?',
    bool: 'bool?',
    bytes: 'bytes?',
    time: 'timestamp?',
    json: 'json?',
  } as const;
  const values = {
    int: [0, -1, 2 ** 32, -(2 ** 53) + 1, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)],
    float: [0, -0, 1, 0.1, 2 ** 53, 2 ** 63, 1e300, -5e-324],
    text: ['', 'é😀', '\u0000', '\ufeffmark', `\ufeff${'long'.repeat(50)}`],
    bool: [true, false],
    bytes: [new Uint8Array(), new Uint8Array([0, 255])],
    time: [new Date(0), new Date(-1), '2026-01-31T12:00:00.000001Z', 2n ** 60n],
    json: [{ b: [1, 2.5, null], a: { 10: 1, 9: '' } }, [], 'text', 1e21, 2 ** 60, -0],
  };

  test.each([{}, { ints: 'bigint', nulls: 'sql' }] as const)('agree for a client with %o', async (options) => {
    const shop = await anotherClient(await openShop(), options);
    const all = defineTable('all', { columns, primaryKey: ['id'] });
    await shop.migrate([all]);
    const rows = Object.entries(values).flatMap(([name, list]) => list.map((value) => ({ [name]: value })));
    await shop.table('all').insertMany(rows.map((row, id) => ({ id, ...row })));
    const aggregates = { n: 'count', sum: { sum: 'int' }, avg: { avg: 'float' }, max: { max: 'time' } } as const;
    const queries = [
      {},
      { select: ['*', '$version', '$expiresAt'] },
      { aggregates },
      { groupBy: ['bool'], aggregates },
      { where: { int: { lt: 5 } } },
      { where: { not: { float: { gt: 0 } } }, nulls: 'sql' },
      { where: { time: new Date(0) } },
      { where: { 'json.b[0]': 1 } },
      { orderBy: [{ column: 'float', direction: 'desc' }], limit: 3 },
    ] as const;
    const readAll = async (from: Tenant | ReadingTransaction): Promise<unknown[]> => {
      const found: unknown[] = [];
      for (const table of [(from as Tenant).table('all'), (from as Tenant).table(all as unknown as string)]) {
        for (const query of queries) found.push((await table.query(query)).rows);
        for (const id of range(rows.length + 1)) found.push(await table.get({ id }));
        for await (const row of table.scan({ orderBy: ['text'] }, { pageSize: 7 })) found.push(row);
      }
      return found;
    };
    expect(await disturbed(shop, readAll)).toEqual([await readAll(shop)]);
  });

  test('cover every page of a scan', async () => {
    const shop = await openShop();
    const ids = async (tx: ReadingTransaction): Promise<string> => {
      let found = '';
      for await (const { id } of tx.table(accounts).scan({}, { pageSize: 1 })) found += id;
      return found;
    };
    expect(await disturbed(shop, ids, () => shop.table(accounts).insert({ id: 4, balance: 0 }))).toEqual([
      '123',
      '1234',
    ]);
  });

  test('a cursor stays valid after its transaction', async () => {
    const shop = await openShop();
    const page = (cursor?: string) =>
      shop.transact(async (tx) => {
        await addOne(tx);
        return tx.table(orders).query({ limit: 1, cursor });
      });
    await shop.table(orders).insertMany(range(3).map((id) => ({ id, customer: 1, amount: 1 })));
    const { rows, cursor } = await page((await page()).cursor);
    expect(rows).toMatchObject([{ id: 1 }]);
    expect((await shop.table(orders).query({ cursor })).rows).toMatchObject([{ id: 2 }]);
  });
});

describe('a read after a write', () => {
  const refused = { code: 'InvalidCommand', message: expect.stringMatching(/after a write.*read before you write/) };

  test('works for other keys, other ranges and other tables', async () => {
    const shop = await openShop();
    await shop.transact(async (tx) => {
      for (const id of [1, 2, 3]) {
        tx.table(accounts).update({ id }, { balance: (await balanceOf(tx, id)) + id });
        const { rows } = await tx.table(orders).query({ where: { customer: id } });
        tx.table(orders).insert({ id, customer: id, amount: rows.length });
      }
    });
    expect((await shop.table(accounts).query()).rows.map(({ balance }) => balance)).toEqual([101, 102, 103]);
  });

  test('does not hinder a scan that updates its rows', async () => {
    const shop = await openShop();
    await shop.transact(async (tx) => {
      const table = tx.table(accounts);
      for await (const { id } of table.scan({}, { pageSize: 1 })) table.update({ id }, { balance: id });
    });
    expect((await shop.table(accounts).query()).rows.map(({ balance }) => balance)).toEqual([1, 2, 3]);
  });

  test('is refused at once if the write may change its result', async () => {
    const shop = await openShop();
    await shop.transact(async (tx) => {
      tx.table(accounts).update({ id: 1 }, { balance: 0 });
      await expect(balanceOf(tx, 1)).rejects.toMatchObject(refused);
      await expect(tx.table('accounts').get({ id: 1n })).rejects.toMatchObject(refused);
      await expect(tx.table(accounts).query({ where: { balance: 0 } })).rejects.toMatchObject(refused);
      tx.table(accounts).deleteWhere({ balance: 5 });
      await expect(balanceOf(tx, 2)).rejects.toMatchObject(refused);
      tx.table(orders).upsert({ id: 1, customer: 1, amount: 1 });
      await expect(tx.table(orders).query({ where: { customer: 2 } })).rejects.toMatchObject(refused);
    });
  });

  test('is refused by the commit, without a new run, if the SDK cannot tell that two keys are equal', async () => {
    const shop = await openShop();
    await shop.createTable('days', { columns: { day: 'timestamp' }, primaryKey: ['day'] });
    let runs = 0;
    const done = shop.transact(async (tx) => {
      runs++;
      await tx.table('days').insert({ day: '2026-01-31T12:00:00Z' }).get({ day: '2026-01-31T13:00:00+01:00' });
    });
    await expect(done).rejects.toMatchObject(refused);
    expect({ runs, rows: (await shop.table('days').query()).rows }).toEqual({ runs: 1, rows: [] });
  });

  test('is refused for a projection of the written table only', async () => {
    const shop = await openShop();
    await shop.createProjection('total', { table: 'accounts', aggregates: { sum: { sum: 'balance' } } });
    await shop.transact(async (tx) => {
      tx.table(orders).insert({ id: 1, customer: 1, amount: 1 });
      expect((await tx.table('total').query()).rows).toMatchObject([{ sum: 300 }]);
      tx.table(accounts).delete({ id: 1 });
      await expect(tx.table('total').query()).rejects.toMatchObject(refused);
    });
  });
});

test('a projection moves the snapshot forward, unless an earlier read has changed', async () => {
  const shop = await openShop();
  await shop.createProjection('total', { table: 'accounts', aggregates: { sum: { sum: 'balance' } } });
  const readAround = async (changedId: number): Promise<unknown> => {
    let runs = 0;
    return shop.transact(async (tx) => {
      const first = await balanceOf(tx, 1);
      for await (const { id } of tx.table(accounts).scan({ select: ['id'] }, { pageSize: 1 }))
        expect(id).toBeLessThan(4);
      if (++runs === 1) await shop.table(accounts).increment({ id: changedId }, { balance: 1 });
      const [{ rows }, second] = await Promise.all([tx.table('total').query(), balanceOf(tx, 2)]);
      await shop.publish('noise', null);
      expect((await tx.table('total').query()).rows).toEqual(rows);
      tx.publish('done', null);
      return { runs, rest: Number(rows[0]?.['sum']) - first - second - (await balanceOf(tx, 3)) };
    });
  };
  expect(await readAround(3)).toEqual({ runs: 1, rest: 0 });
  expect(await readAround(1)).toEqual({ runs: 2, rest: 0 });
  expect(await readAround(2)).toMatchObject({ rest: 0 });
});

describe('the callback', () => {
  test('records messages and timers, and gets the results of the writes that it returns', async () => {
    const shop = await openShop();
    const { paid } = await shop.transact(async (tx) => {
      const balance = await balanceOf(tx, 2);
      tx.send('ada', balance).schedule('close', { afterMs: 60_000 }, (later) => later.publish('closed', 1));
      return { paid: tx.table(accounts).increment({ id: 1 }, { balance }, { returning: ['balance'] }) };
    });
    expect(paid.row.balance).toBe(200);
    expect(await shop.cancel('close')).toMatchObject({ cancelled: true });
  });

  test('writes nothing if it throws', async () => {
    const shop = await openShop();
    const before = await positionOf(shop);
    const error = new Error('no');
    await expect(shop.transact((tx) => addOne(tx).then(() => Promise.reject(error)))).rejects.toBe(error);
    expect(await positionOf(shop)).toBe(before);
  });

  test('writes nothing if it leaves a read pending', async () => {
    const shop = await openShop();
    let forgotten: Promise<unknown> | undefined;
    const done = shop.transact((tx) => {
      tx.table(accounts).delete({ id: 2 });
      forgotten = addOne(tx);
    });
    await expect(done).rejects.toThrow(/await every read/);
    await forgotten;
    expect([await balanceOf(shop, 1), await balanceOf(shop, 2)]).toEqual([100, 100]);
  });

  test('cannot use the transaction after it has returned', async () => {
    const shop = await openShop();
    const tx = await shop.transact((given) => given);
    expect(() => tx.table(accounts).delete({ id: 1 })).toThrow(/after its callback has returned; await/);
    await expect(balanceOf(tx, 1)).rejects.toThrow(/after its callback has returned/);
  });

  test('gets a clear error for bad input', async () => {
    const shop = await openShop();
    await expect(shop.transact((tx) => tx.table('$tables').query())).rejects.toThrow(/system table/);
    await expect(shop.transact((tx) => tx.table('orders').query({ at: 1 } as object))).rejects.toThrow(/^at: /);
    await expect(shop.transact((tx) => tx.table('none').query())).rejects.toMatchObject({ code: 'TableNotFound' });
    await expect(shop.transact(addOne, { timeoutMs: -1 })).rejects.toThrow(/^timeoutMs: /);
    await expect(shop.transact(addOne, { retries: 1 } as object)).rejects.toThrow(/^retries: /);
    await expect(shop.transact(null as never)).rejects.toThrow(/needs a callback/);
  });
});

describe('retries', () => {
  test.each([1, 50])('fifty calls on one row from %i clients need fewer than 300', async (clients) => {
    const shop = await openShop();
    const shops = await Promise.all(range(clients).map(() => anotherClient(shop)));
    let retries = -50;
    const run = (tx: ReadingTransaction): Promise<number> => {
      retries++;
      return addOne(tx);
    };
    const balances = await Promise.all(range(50).map((i) => (shops[i % clients] as Tenant).transact(run)));
    expect(balances.sort()).toEqual(range(50).map((i) => 101 + i));
    expect(retries).toBeLessThan(300);
  });

  test('end with Conflict at the timeout, and with Aborted at the signal', async () => {
    const shop = await openShop();
    const controller = new AbortController();
    let runs = 0;
    const doomed = async (tx: ReadingTransaction): Promise<void> => {
      await addOne(tx);
      await shop.table(accounts).increment({ id: 1 }, { balance: 10 });
      if (++runs === 3) controller.abort();
    };
    await expect(shop.transact(doomed, { signal: controller.signal })).rejects.toMatchObject({ code: 'Aborted' });
    expect(runs).toBe(3);
    const conflict = { code: 'Conflict', outcome: 'not-applied', retryable: true };
    await expect(shop.transact(doomed, { timeoutMs: 1_000 })).rejects.toMatchObject(conflict);
    expect((await balanceOf(shop, 1)) % 10).toBe(0);
  });

  test('follow a precondition that was computed from a changed read', async () => {
    const shop = await openShop();
    const read = async (tx: ReadingTransaction): Promise<number> => {
      const balance = await balanceOf(tx, 1);
      tx.table(accounts).require({ id: 2 }, { where: { balance } });
      return balance;
    };
    expect(await disturbed(shop, read, () => shop.table(accounts).updateWhere({}, { balance: 5 }))).toEqual([100, 5]);
  });

  test('do not follow a failed guard', async () => {
    const shop = await openShop();
    let runs = 0;
    const done = shop.transact(async (tx) => {
      runs++;
      await addOne(tx);
      tx.table(accounts).increment({ id: 2 }, { balance: -500 }, { where: { balance: { gte: 500 } } });
    });
    await expect(done).rejects.toMatchObject({ code: 'PreconditionFailed', details: { at: 'commands[1]' } });
    expect({ runs, balance: await balanceOf(shop, 1) }).toEqual({ runs: 1, balance: 100 });
  });
});

describe('an idempotency key', () => {
  const options = { idempotencyKey: 'once' };

  test('returns the first value, whatever a later run writes, returns or throws', async () => {
    const shop = await openShop();
    const run = async (tx: ReadingTransaction) => ({ balance: await addOne(tx), at: new Date(5) });
    const first = { balance: 101, at: new Date(5) };
    expect(await Promise.all(range(3).map(() => shop.transact(run, options)))).toEqual([first, first, first]);
    expect(await shop.transact(() => 'nothing to do', options)).toEqual(first);
    expect(await shop.transact(() => Promise.reject(new Error('already done')), options)).toEqual(first);
    expect(await balanceOf(shop, 1)).toBe(101);
  });

  test('is not used up by an error of the callback or by a conflict', async () => {
    const shop = await openShop();
    await expect(shop.transact(() => Promise.reject(new Error('not yet')), options)).rejects.toThrow('not yet');
    const [a, b] = await Promise.all([shop.transact(addOne), shop.transact(addOne, options)]);
    expect(a + b).toBe(101 + 102);
  });

  test('refuses a value that it cannot store, before the commit', async () => {
    const shop = await openShop();
    const run = (tx: ReadingTransaction) => addOne(tx).then(() => new URL('https://example.com'));
    await expect(shop.transact(run, options)).rejects.toThrow(/^idempotencyKey: .*instance of URL/);
    expect(await balanceOf(shop, 1)).toBe(100);
  });
});

test('exec accepts a transaction that has a result and no commands', async () => {
  const { tenantId } = await openShop();
  expect(await node.exec({ type: 'Transaction', tenantId, result: 'done' })).toMatchObject({
    result: { row: { json: 'done' } },
  });
});
