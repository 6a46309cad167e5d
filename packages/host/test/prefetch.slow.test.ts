import { decodeOutcomes } from '@kimberlite/wire';
import { expect, test } from 'vitest';
import { geometry } from '../../../sim/src/environment/format-machines.ts';
import { type Commands, Hosts } from './hosts.ts';

const [notes, books, other] = [
  { tenantId: 1, table: 'notes' },
  { tenantId: 1, table: 'books' },
  { tenantId: 2, table: 'books' },
];
const ids = Array.from({ length: 300 }, (_, i) => 2 * i);
const tagOf = (id: number): string => String((id * 7_919) % 1_009).padEnd(900, '.');
const wordsOf = (id: number): string => Array.from({ length: 60 }, (_, i) => `w${id}x${i}`.padEnd(60, 'y')).join(' ');
const everyNote = { ...notes, where: { id: { gte: 0 } } };

/** Three replicas with slow disks and tiny caches. Each note has a segment of its own, and belongs to the one book. */
function stored({ onDelete = 'cascade', ttlMs = undefined, hasWords = false }): Hosts {
  const hosts = new Hosts({ cacheBytes: 100_000, geometry });
  const run = (commands: Commands, ms = 10): void => {
    hosts.send(commands);
    expect(decodeOutcomes(hosts.replies(ms)[0].body).value.filter(({ ok }) => !ok)).toEqual([]);
  };
  run([
    ...[1, 2].map((tenantId) => ({ type: 'CreateTenant', tenantId, name: `tenant-${tenantId}` })),
    ...[books, other].map((table) => ({ type: 'CreateTable', ...table, columns: { id: 'int' }, primaryKey: ['id'] })),
    {
      type: 'CreateTable',
      ...notes,
      columns: { id: 'int', book: 'int?', tag: 'text', text: 'text' },
      primaryKey: ['id'],
      references: { shelf: { columns: ['book'], table: 'books', onDelete } },
    },
    {
      type: 'CreateIndex',
      ...notes,
      index: 'extra',
      ...(hasWords ? { columns: ['text'], search: true } : { columns: ['tag'] }),
    },
    { type: 'Insert', ...books, row: { id: 1 } },
  ]);
  const rows = ids.map((id) => ({ id, book: 1, tag: tagOf(id), text: wordsOf(id).padEnd(5_400) }));
  for (let i = 0; i < rows.length; i += 100)
    run([{ type: 'InsertMany', ...notes, rows: rows.slice(i, i + 100), ...(ttlMs && { ttlMs }) }]);
  run([{ type: 'Checkpoint' }], 500);
  hosts.usPerRead = 400;
  return hosts;
}

const deletions = ids.map((id) => ({ type: 'Delete', ...notes, key: { id } }));
const deleteBook = { type: 'Delete', ...books, key: { id: 1 } };
const between = ids.map((id) => ({ id: id + 1, book: 1, tag: tagOf(id + 1), text: '' }));
const wordy = { id: 1, tag: '', text: ids.map((id) => `w${id}x`).join(' ') };

test.each([
  ['deletes by key', deletions, {}],
  ['a transaction', [{ type: 'Transaction', tenantId: 1, if: [], commands: deletions.slice(0, 200) }], {}],
  ['scattered inserts', [{ type: 'InsertMany', ...notes, rows: between }], {}],
  ['an UpdateWhere', [{ type: 'UpdateWhere', ...everyNote, set: { tag: '' } }], {}],
  ['a DeleteWhere', [{ type: 'DeleteWhere', ...everyNote }], {}],
  ['a query in the log', [{ type: 'Query', query: { ...notes, where: { text: '' } } }], {}],
  ['a cascade', [deleteBook], {}],
  ['a cascade that sets null', [deleteBook], { onDelete: 'setNull' }],
  ['a row with many words', [{ type: 'Insert', ...notes, row: wordy }], { hasWords: true }],
  ['a timer', [{ type: 'Schedule', tenantId: 1, timer: 'purge', afterMs: 10, commands: [deleteBook] }], {}],
  ['a new index', [{ type: 'CreateIndex', ...notes, index: 'ids', columns: ['book', 'id'] }], {}],
  ['expiries', [], { ttlMs: 600 }],
])('no replica stands still for the reads of %s', (_, commands, options) => {
  const hosts = stored(options);
  const write = hosts.addClient(2);
  const blockingReads = (): number[] => hosts.disks.map(({ completed }) => completed.readNow ?? 0);
  const missesBefore = hosts.all.map(({ segments }) => segments.reads);
  let most = 0;
  if (commands.length > 0) hosts.send(commands);
  for (let ms = 0; ms < 600; ms++) {
    const before = blockingReads();
    if (ms % 10 === 0 && ms < 100) {
      expect(hosts.sent.get(2)).toHaveLength(ms / 10);
      write([{ type: 'Insert', ...other, row: { id: ms } }]);
    }
    hosts.run(1);
    most = Math.max(most, ...blockingReads().map((count, replica) => count - before[replica]));
  }
  const outcomes = hosts.replies().flatMap(({ body }) => decodeOutcomes(body).value);
  expect(outcomes).toMatchObject(commands.map(() => ({ ok: true })));
  expect(most).toBeLessThan(50);
  for (const [replica, host] of hosts.all.entries()) {
    expect(host.status().stateHash).toBe(hosts.host().status().stateHash);
    expect(host.segments.reads - missesBefore[replica]).toSatisfy((misses) => misses > 100 && misses < 3_000);
  }
});

test('with a fast disk, the primary rehearses only a sample, and the backups nothing', () => {
  const hosts = stored({});
  const before = hosts.all.map(({ segments }) => segments.reads);
  hosts.usPerRead = 0;
  hosts.send(deletions);
  expect(hosts.replies()).toHaveLength(1);
  const misses = hosts.all.map(({ segments }, replica) => segments.reads - before[replica]);
  expect(misses[hosts.primary]).toBeLessThan(1.1 * misses[hosts.backups[0]]);
});

test('a primary whose disk hangs during a prefetch is replaced', () => {
  const hosts = stored({});
  hosts.hungDisk = hosts.primary;
  hosts.send(deletions);
  expect(hosts.replies(1_000)).toEqual([]);
  expect(hosts.replies(7_000)).toMatchObject([{ type: 'outcome' }]);
  expect(hosts.backups.map((replica) => hosts.host(replica).status().role)).toContain('primary');
});
