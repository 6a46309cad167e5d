import { SearchDeferred } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { parseCommand, searchAhead, stateHash, WorkEstimate } from '../src/index.ts';
import { drain, StoredReplica, valueOf } from './catalog/stored-replica.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';
import { accept } from './arbitrary.ts';

const at = { tenantId: 1, table: 't' } as const;
const update = (choice: object) => ({ type: 'UpdateWhere', ...at, set: { n: -1 }, returning: ['id'], ...choice });
const rare = update({ where: { n: 7, blob: Uint8Array.of(1) } });

function kernelAt(state?) {
  const kernel = new ConstrainedKernel();
  kernel.version = 4;
  if (state !== undefined) kernel.state = state;
  return kernel;
}

/** Returns a function that opens a stored table with an empty cache. */
function storedTable(rows: number, textLength: number) {
  const kernel = kernelAt();
  kernel.create('t', { n: 'int', kind: 'int', blob: 'bytes', text: 'text' });
  expect(kernel.run({ type: 'CreateIndex', ...at, index: 'byKind', columns: ['kind'] }).ok).toBe(true);
  const text = 'x'.repeat(textLength);
  for (let id = 0; id < rows;) {
    const row = () => ({ id, n: id % 1_999, kind: id % 7, blob: Uint8Array.of(id++ % 2), text });
    expect(kernel.run({ type: 'InsertMany', ...at, rows: Array.from({ length: 100 }, row) }).ok).toBe(true);
  }
  const stored = new StoredReplica(kernel.state);
  const root = stored.checkpoint();
  return (cacheBytes = 0) => {
    const replica = new StoredReplica(undefined, cacheBytes);
    for (const [name, bytes] of stored.segments) replica.segments.set(name, bytes);
    const own = kernelAt(valueOf(replica.open(root)));
    return {
      cache: replica.cache,
      /** Returns the most reads of one slice. */
      search: (command, between = () => {}) => {
        let most = 0;
        replica.reads = [];
        drain(
          searchAhead(() => own.state, [parseCommand(accept(command))], 4),
          () => {
            most = Math.max(most, replica.reads.length);
            replica.cache.trim();
            between();
            replica.reads = [];
          },
        );
        return most;
      },
      run: (command) => ({ outcome: own.run(command), spent: own.state.spent, hash: stateHash(own.state) }),
      reads: () => replica.reads.length,
      needsSearch: (command) => {
        const estimate = new WorkEstimate(own.state);
        estimate.add(command);
        return estimate.needsSearch;
      },
    };
  };
}

const open = storedTable(10_000, 100);

test.each([
  ['a scan', rare],
  ['a descending scan', update({ where: { n: 3 }, orderBy: [{ column: 'id', direction: 'desc' }] })],
  ['a sort', update({ where: { text: { contains: 'x' } }, orderBy: ['n'], limit: 3 })],
  ['an index', update({ where: { kind: 2, n: 9 } })],
  ['competing routes', update({ where: { kind: { in: [1, 5] }, id: { gt: 500 }, n: 1 }, orderBy: ['kind'], limit: 2 })],
  [
    'computed columns',
    update({ computed: { c: { add: ['n', 'kind'] } }, where: { c: { lt: 9 } }, orderBy: ['c'], limit: 3 }),
  ],
  ['assigned values', update({ where: { n: 7 }, assign: { text: { concat: ['text', 'id'] }, blob: 'blob' } })],
  ['a transaction', { type: 'Transaction', tenantId: 1, commands: [{ type: 'DeleteWhere', ...at, where: { n: 1 } }] }],
])('searching ahead through %s spares the command its misses, and changes no outcome or count', (_, command) => {
  const plain = open();
  const expected = plain.run(command);
  expect([expected.outcome.ok, plain.reads() > 100]).toEqual([true, true]);
  for (const cacheBytes of [0, 500_000, 1e9]) {
    const ahead = open(cacheBytes);
    expect(ahead.search(command)).toBeLessThan(16);
    expect(ahead.run(command)).toEqual(expected);
    expect(ahead.reads()).toBeLessThan(plain.reads() / 3);
  }
});

test('a search that is too expensive is rejected without being repeated', () => {
  const openWide = storedTable(1_100, 8_000);
  const command = update({ where: { text: { contains: 'y' } }, limit: 1 });
  const expected = openWide().run(command);
  const ahead = openWide();
  ahead.search(command);
  expect(expected.outcome.error.code).toBe('QueryTooExpensive');
  expect([ahead.run(command), ahead.reads()]).toEqual([expected, 0]);
});

const removal = { type: 'Delete', ...at, key: { id: 7 } };

test.each([
  ['another value', [update({ where: { n: 9, blob: Uint8Array.of(1) } })]],
  ['other bytes', [update({ where: { n: 7, blob: Uint8Array.of(0) } })]],
  ['another assignment', [{ ...rare, assign: { kind: 'id' } }]],
  ['another limit', [{ ...rare, limit: 1 }]],
  ['another order', [{ ...rare, orderBy: [{ column: 'id', direction: 'desc' }] }]],
  ['a write in between', [removal, rare]],
  ['a write in its transaction', [{ type: 'Transaction', tenantId: 1, commands: [removal, rare] }]],
  ['a second run', [rare, rare]],
])('a command ignores the search after %s', (_, commands) => {
  const ahead = open();
  ahead.search(rare);
  expect(commands.map(ahead.run)).toEqual(commands.map(open().run));
});

test('a search starts again after a write, and ends if the table keeps changing', () => {
  const ahead = open();
  let slices = 0;
  ahead.search(rare, () => void (++slices === 5 && ahead.run(removal)));
  expect(ahead.run(rare)).toEqual([removal, rare].map(open().run)[1]);
  expect(ahead.reads()).toBeLessThan(40);
  let id = 100;
  ahead.search(rare, () => void ahead.run({ ...removal, key: { id: id++ } }));
  expect(id).toBeLessThan(200);
});

test('only a long search of data on disk is run ahead or deferred', () => {
  const { cache, run, search, needsSearch } = open(1e9);
  const short = update({ where: { n: { gte: 0 } }, limit: 1 });
  expect([needsSearch(short), needsSearch(rare)]).toEqual([false, true]);
  cache.defersSearches = true;
  expect(run(short).outcome.ok).toBe(true);
  expect(() => run(rare)).toThrow(SearchDeferred);
  search(rare);
  expect([needsSearch(rare), run(rare).outcome.ok]).toEqual([false, true]);
});
