import { randomInt, randomUUID } from 'node:crypto';
import { connect, defineTable, KimberliteError } from 'kimberlite/client';

const Accounts = defineTable('accounts', {
  columns: { id: 'int', cents: 'int' },
  primaryKey: ['id'],
});
const Transfers = defineTable('transfers', {
  columns: {
    id: { type: 'int', generated: 'id' },
    from: 'int',
    to: 'int',
    cents: 'int',
    at: { type: 'timestamp', generated: 'now' },
  },
  primaryKey: ['id'],
});

const db = await connect({ endpoints: [process.argv[2] ?? 'ws://127.0.0.1:7001'] });
await db.createTenant({ tenantId: 102, name: 'ledger' }, { ifNotExists: true });
const bank = db.tenant(102);
await bank.migrate([Accounts, Transfers]);
const accounts = bank.table(Accounts);

/**
 * Moves money in one round trip. Returns the transfer's id, or null if the funds are insufficient. Repeating a call
 * with the same `requestId` returns the first outcome.
 */
async function transfer(requestId: string, from: number, to: number, cents: number): Promise<number | null> {
  if (cents <= 0) throw new RangeError(`cents must be positive; got ${cents}`);
  try {
    const { returned } = await bank.transaction(
      (tx) => {
        tx.table(Accounts)
          .increment({ id: from }, { cents: -cents }, { where: { cents: { gte: cents } } })
          .increment({ id: to }, { cents });
        return tx.table(Transfers).insert({ from, to, cents });
      },
      { idempotencyKey: requestId },
    );
    return returned.row.id;
  } catch (error) {
    if (error instanceof KimberliteError && error.code === 'PreconditionFailed') return null;
    throw error;
  }
}

if ((await accounts.get({ id: 0 })) === null) {
  await accounts.insertMany([0, 1, 2, 3, 4].map((id) => ({ id, cents: 1_000 })));
}

async function customer(): Promise<void> {
  for (let i = 0; i < 25; i++) {
    const from = randomInt(5);
    const to = (from + randomInt(1, 5)) % 5;
    const id = await transfer(randomUUID(), from, to, randomInt(1, 1_000));
    console.log(id === null ? 'insufficient funds' : `transfer ${id}`);
  }
}
await Promise.all(Array.from({ length: 20 }, customer));

const { rows } = await accounts.query({ aggregates: { total: { sum: 'cents' } } });
console.log(`the accounts hold ${rows[0]?.total} cents`);
await db.close();
