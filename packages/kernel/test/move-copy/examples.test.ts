import { expect, test } from 'vitest';
import { readPart } from '../../src/move/read-part.ts';
import { findMoveTable } from '../../src/schema/move-tables.ts';
import { tenantKey } from '../../../language/src/packed/key.ts';
import { Copying, newSource, opUs, Side, valuesOf } from './copying.ts';
import { Fork } from '../../src/fork/fork.ts';
import { parseCommand } from '../../../language/src/shapes/parse-command.ts';
import { accept } from '../arbitrary.ts';

const journalSize = ({ state }: Side) => findMoveTable(state, '$journal', 1).rows.size - 1;
const parent = (onDelete: string) => ({ references: { parent: { columns: ['p'], table: 'parents', onDelete } } });

test('references, cascades and postponed expiries move, also if a child arrives before its parent', () => {
  const source = newSource();
  source.create('parents');
  source.create('kept', { p: 'int' }, parent('restrict'));
  source.create('gone', { p: 'int' }, parent('cascade'));
  source.fill('parents', 3);
  source.fill('kept', 1, (p) => ({ p }));
  source.fill('gone', 3, (p) => ({ p }));
  source.do('Upsert', { table: 'parents', row: { id: 1 }, ttlMs: 1 });
  const copying = new Copying(source);
  const { target } = copying;
  source.do('AlterTable', { table: 'parents', add: { n: 'int?' } });
  copying.catchUp(1, () => target.check());
  source.do('TimerFired');
  source.do('Delete', { table: 'parents', key: { id: 2 } });
  expect(journalSize(source)).toBe(3);
  copying.finish();
  target.do('Delete', { table: 'parents', key: { id: 3 } });
  expect(target.rows('gone')).toEqual([{ id: 1, p: 1 }]);
});

test('a copy holds a duplicate in a unique index until the other row follows', () => {
  const source = newSource();
  source.create('t', { n: 'int' });
  source.do('CreateIndex', { table: 't', index: 'i', columns: ['n'], unique: true });
  source.fill('t', 2, (n) => ({ n }));
  const copying = new Copying(source);
  copying.catchUp();
  for (const [id, n] of [
    [1, 3],
    [2, 1],
    [1, 2],
  ])
    source.do('Update', { table: 't', key: { id }, set: { n } });
  copying.catchUp(1, () => copying.target.check());
  copying.finish();
  expect(() => copying.target.fill('t', 1, () => ({ n: 1 }), 3)).toThrow('unique');
});

test('names can pass from one table to another', () => {
  const source = newSource();
  const counted = { projection: 'v', groupBy: [], aggregates: { n: 'count' } };
  for (const table of ['a', 'b', 'c']) source.create(table);
  source.do('CreateIndex', { table: 'a', index: 'i', columns: ['id'] });
  source.do('CreateProjection', { table: 'c', ...counted });
  const copying = new Copying(source);
  copying.catchUp();
  source.do('DropIndex', { index: 'i' });
  source.do('CreateIndex', { table: 'b', index: 'i', columns: ['id'] });
  source.do('DropProjection', { projection: 'v' });
  source.create('v');
  for (const table of ['a', 'c']) source.do('AlterTable', { table, add: { n: 'int?' } });
  copying.catchUp(1, () => copying.target.check());
  copying.finish();
});

test('the copy waits for builds, and carries text indexes, failed indexes and converted rows', () => {
  const source = newSource();
  source.create('t', { n: 'int', words: 'text' });
  source.fill('t', 1_100, (id) => ({ n: id % 1_099, words: `word w${id}` }));
  const copying = new Copying(source);
  for (const [type, members] of [
    ['CreateIndex', { index: 'failed', columns: ['n'], unique: true }],
    ['CreateIndex', { index: 'text', columns: ['words'], search: true }],
    ['AlterTable', { change: { n: { type: 'text' } } }],
  ] as const) {
    copying.catchUp();
    source.do(type, { table: 't', ...members });
    expect(copying.next()).toMatchObject({ isCurrent: false, isBuilding: true });
  }
  copying.finish();
  expect(copying.target.rows('$indexes').map(({ state }) => state)).toEqual(['failed', 'ready']);
});

test('changed text ends a part early, and unchanged text does not', () => {
  const source = newSource();
  const words = (letter: string) => Array.from({ length: 100 }, (_, i) => letter + i).join(' ');
  source.create('t', { n: 'int', words: 'text' });
  source.do('CreateIndex', { table: 't', index: 'text', columns: ['words'], search: true });
  source.fill('t', 50, (n) => ({ n, words: words('a') }));
  const copying = new Copying(source);
  expect(copying.next().copiedRows).toBeLessThan(50);
  copying.catchUp();
  source.do('UpdateWhere', { table: 't', where: {}, set: { n: 0 } });
  expect(copying.next()).toMatchObject({ isCurrent: true, copiedRows: 50, totalRows: 50 });
  source.do('UpdateWhere', { table: 't', where: {}, set: { words: words('b') } });
  expect(copying.next().pendingChanges).toBeGreaterThan(25);
});

test('outcomes, changes and definitions that exceed a part arrive in fragments', () => {
  const source = newSource();
  const long = (letter: string) => letter.repeat(250_000);
  source.create('wide', Object.fromEntries(['a', 'b'].map((name) => [name, { type: 'text', default: long(name) }])));
  source.fill('wide', 2, () => ({ a: '', b: '' }));
  source.create('t', { text: 'text' });
  source.fill('t', 4, () => ({ text: long('a') }));
  const update = { table: 't', where: {}, set: { text: long('b') }, returning: true, idempotencyId: 'k' };
  const first = source.do('UpdateWhere', update);
  const copying = new Copying(source);
  copying.catchUp(undefined, () => {
    copying.target.restart();
    if (copying.parts === 5) source.do('AlterTable', { table: 'wide', add: { n: 'int?' } });
  });
  copying.finish();
  expect(copying.target.do('UpdateWhere', update)).toEqual({ ...first, isReplay: true });
});

test('a key from protocol 1 replays, and timers and actions continue', () => {
  const source = new Side();
  source.version = 1;
  source.do('CreateTenant', { name: 'one' });
  source.create('t');
  const insert = { table: 't', row: { id: 1 }, idempotencyId: 'k' };
  const first = source.do('Insert', insert);
  source.version = 4;
  const copying = new Copying(source);
  const { target } = copying;
  copying.catchUp();
  source.do('Schedule', { timer: 'a', afterMs: 1, commands: [{ type: 'Insert', table: 't', row: { id: 2 } }] });
  source.do('StartAction', { name: 'mail', input: '' });
  copying.finish();
  expect(target.do('Insert', insert)).toEqual({ ...first, isReplay: true });
  target.do('TimerFired');
  expect([target.rows('t').length, target.rows('$actions').length]).toEqual([2, 1]);
});

test('the copy converges under steady writes, while the source trims history and keys', () => {
  const source = newSource();
  source.do('SetRetention', { retainBytes: 100_000 });
  source.do('SetQuota', { idempotencyWindow: 20 });
  source.create('t', { n: 'int' });
  source.fill('t', 2_000, (n) => ({ n }));
  const copying = new Copying(source);
  let n = 0;
  const write = (count: number) => {
    for (let i = 0; i < count; i++)
      source.do('Upsert', { table: 't', row: { id: (++n * 7_919) % 2_500, n }, idempotencyId: `k${n}` });
    copying.confirm();
  };
  for (const burst of [0, 300, 1_000]) {
    write(burst);
    copying.catchUp(20_000, () => write(25));
    copying.confirm();
    expect(journalSize(source)).toBe(0);
  }
  expect(copying.parts).toBeLessThan(50);
  copying.finish();
});

test('the journal uses neither quota nor budget, and a rejected transaction leaves nothing in it', () => {
  const source = newSource();
  source.create('t');
  const copying = new Copying(source);
  const usage = () => [source.state.usedBytes, source.state.tenants.get(tenantKey(1)).usedBytes];
  const before = usage();
  const insert = { type: 'Insert', table: 't', row: { id: 1 } };
  expect(source.try({ type: 'Transaction', tenantId: 1, commands: [insert, insert] }).ok).toBe(false);
  source.do('Transaction', { commands: [insert, { type: 'Delete', table: 't', key: { id: 1 } }] });
  expect([journalSize(source), usage()]).toEqual([2, before]);
  copying.step(source, 'cancel');
  expect(source.state.tables.size).toBe(1);
});

test("a logged run's guard ignores the journal, which notes the run's rows", () => {
  const source = newSource();
  source.create('t');
  const copying = new Copying(source);
  copying.catchUp();
  const insert = (id: number) => accept({ type: 'Insert', tenantId: 1, table: 't', row: { id } });
  const fork = new Fork(source.state, { op: source.state.op + 2, timestamp: source.timestamp + 2 * opUs, version: 4 });
  fork.apply(insert(1));
  let recording;
  fork.record(1, (own) => (recording = own).writeParsed(parseCommand(insert(2))).ok);
  const run = { type: 'Transaction', tenantId: 1, if: [], commands: [], result: '', run: recording.run };
  source.apply(insert(1));
  expect(source.apply(run).ok).toBe(true);
  expect(journalSize(source)).toBe(2);
  copying.finish();
});

test('the later revocation and the later expiry win', () => {
  const [source, target] = [newSource(), new Side()];
  target.do('RevokeTokens', { tokenId: 'a' });
  const a = source.do('RevokeTokens', { tokenId: 'a', expiresAt: 5 }).timestamp;
  source.do('RevokeTokens', { tokenId: 'b', expiresAt: 9 });
  target.timestamp = 2 * source.timestamp;
  const b = target.do('RevokeTokens', { tokenId: 'b', expiresAt: 7 }).timestamp;
  const copying = new Copying(source, target);
  copying.catchUp(1);
  const c = source.do('RevokeTokens', { tokenId: 'c' }).timestamp;
  expect(() => copying.step(source, 'release', { copy: copying.copy, digest: copying.digest })).toThrow('differ');
  copying.finish();
  expect(valuesOf(target.state.revocations.entries).map(({ cells }) => cells.slice(1))).toEqual([
    ['a', a, null],
    ['b', b, 9],
    ['c', c, null],
  ]);
});

test('a full budget, a repeated part, a replica that lags and a cursor of another move get their errors', () => {
  const source = newSource();
  source.create('t');
  const copying = new Copying(source);
  const earlier = source.state;
  source.fill('t', 500);
  copying.target.do('SetBudget', { budgetBytes: 10_000 });
  expect(copying.tryStore(copying.read().part).error).toMatchObject({ code: 'QuotaExceeded', scope: 'cluster' });
  copying.target.do('SetBudget', { budgetBytes: 1e9 });
  expect(copying.tryStore(copying.next().part).error).toMatchObject({ code: 'MoveConflict', reason: 'cursor' });
  expect(readPart(earlier, 1, copying.cursor).error.retryable).toBe(true);
  copying.step(source, 'cancel');
  const again = new Copying(source);
  expect(readPart(source.state, 1, copying.cursor).error).toMatchObject({ reason: 'cursor', retryable: false });
  again.finish();
});

test('a failed timer and a hold move, but not to a cluster in protocol version 5', () => {
  const [source, target] = [newSource(), new Side()];
  source.create('t');
  source.do('Schedule', { timer: 'a', afterMs: 0, commands: [{ type: 'Delete', table: 't', key: { id: 1 } }] });
  source.do('TimerFired');
  source.do('HoldWork', { held: true });
  target.version = 5;
  const copying = new Copying(source, target);
  expect(() => copying.catchUp()).toThrow('the part is malformed');
  target.version = 6;
  copying.finish();
  target.fill('t', 1);
  target.do('RetryTimer', { timer: 'a' });
  target.do('TimerFired');
  expect(target.rows('t')).toHaveLength(1);
  target.do('HoldWork', { held: false });
  target.do('TimerFired');
  expect(target.rows('t')).toEqual([]);
});
