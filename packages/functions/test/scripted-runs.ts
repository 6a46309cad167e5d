import { decodeCommands } from '@kimberlite/wire';
import fc from 'fast-check';
import { expect } from 'vitest';
import { defineFunctions, mutation, reject, z } from '../src/index.ts';
import { call, Primary } from './primary.ts';

/** A step is a table or null, a method, and its arguments. */
const app = defineFunctions({
  run: mutation(z.any(), ({ tx }, steps) => {
    const seen = [];
    for (const [table, method, ...given] of steps) {
      if (method === 'reject') return reject('No', seen);
      seen.push((table === null ? tx : tx.table(table))[method](...given) ?? null);
    }
    return seen;
  }),
});
export const run = (...steps) => call('run', steps);
export const command = (type, table, more) => ({ type, tenantId: 1, table, ...more });
export const range = (length, make) => Array.from({ length }, (_, i) => make(i));

export function start() {
  const primary = new Primary(app, []);
  const create = (table, columns, more?) => command('CreateTable', table, { columns, primaryKey: ['id'], ...more });
  const references = (onDelete) => ({ references: { of: { columns: ['team'], table: 'teams', onDelete } } });
  const results = primary.send([
    { type: 'CreateTenant', tenantId: 2, name: 'two' },
    create('teams', { id: 'int', n: 'int', name: 'text?' }, { checks: { small: { n: { lt: 9 } } } }),
    create('users', { id: { type: 'int', generated: 'id' }, team: 'int', bio: 'text?' }, references('cascade')),
    create('notes', { id: { type: 'uuid', generated: 'uuid' }, team: 'int?' }, references('setNull')),
    command('CreateIndex', 'teams', { index: 'names', columns: ['name'], unique: true }),
    command('CreateProjection', 'users', { projection: 'sizes', groupBy: ['team'], aggregates: { n: 'count' } }),
    command('InsertMany', 'teams', { rows: range(3, (id) => ({ id, n: 0 })) }),
  ]);
  expect(results.filter(Boolean)).toEqual([]);
  return primary;
}

export const expand = (primary, ...commands) => primary.expand([primary.request(commands)]);
export const hasChanges = ([{ body }]) => decodeCommands(body).value.map((each) => 'changed' in each);
export const codes = (results) => results.map((result) => result?.code ?? 'ok');
export const bump = ['teams', 'increment', { id: 0 }, { n: 1 }];
export const look = ['teams', 'get', { id: 0 }];
export const elsewhere = { type: 'Publish', tenantId: 2, topic: 't', message: 1 };

const choice = (make) =>
  fc.tuple(fc.noBias(fc.nat(999)), fc.nat(3), fc.nat(9)).map(([pick, id, n]) => {
    const all = make(id, n);
    return all[pick % all.length];
  });
const anyStep = choice((id, n) => [
  ['teams', 'get', { id }],
  ['teams', 'upsert', { id, n, name: 'é'.repeat(3 * n) }],
  ['teams', 'upsert', { id, n }, { ttlMs: 1 + n }],
  ['teams', 'increment', { id }, { n: 1 }, { returning: true }],
  ['teams', 'delete', { id }],
  ['users', 'insert', { team: id }],
  ['users', 'insertMany', range(1 + id, () => ({ team: 0, bio: 'b' }))],
  ['users', 'updateWhere', { team: id }, { bio: 'b'.repeat(n) }],
  ['users', 'deleteWhere', { team: id }, { limit: 1 }],
  ['users', 'query', { select: ['id', '$version'] }],
  ['notes', 'insert', { team: id }],
  ['sizes', 'query', {}],
  [null, 'publish', 'topic', { n }],
  [null, 'send', 'inbox', n],
  [null, 'schedule', `t${id}`, { afterMs: n }, 'run', [bump, ['notes', 'insert', { team: id }]]],
  [null, 'cancel', `t${id}`],
  [null, 'reject'],
]);
export const anyCall = fc
  .tuple(fc.array(anyStep, { maxLength: 4 }), fc.nat(15))
  .map(([steps, key]) => call('run', steps, key < 3 ? { idempotencyId: `k${key}`, retryRejected: key === 0 } : {}));
export const anyOther = choice((id, n) => [
  elsewhere,
  command('Upsert', 'teams', { row: { id, n } }),
  command('Insert', 'notes', { row: {} }),
  command('AlterTable', 'users', { add: { [`c${id}`]: 'int?' } }),
  { type: 'SetQuota', tenantId: 1, quotaRows: 4 + n, quotaCommandsPerSecond: 20 + 10 * n },
]);
