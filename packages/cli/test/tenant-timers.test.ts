import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Database, KimberliteError } from '@kimberlite/client';
import type { CommandInput, Query } from '@kimberlite/kernel';
import { askWhole } from '@kimberlite/tooling';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { cronInMonths } from '../../../test/support/calendar.ts';
import { defineFunctions, mutation, z } from '../../functions/src/index.ts';
import { startDatabase, type TestDatabase } from '../../testing/src/index.ts';
import { run } from './harness.ts';

type Row = Record<string, unknown>;

const functions = defineFunctions({
  note: mutation(z.object({ text: z.string() }), ({ tx }, { text }) => void tx.table('runs').insert({ text }), {
    role: 'timer',
  }),
});

const hourMs = 3_600_000;
let from: TestDatabase;
let to: TestDatabase;
let directory: string;

const path = (name: string): string => join(directory, name);
const cli = (db: TestDatabase, line: string) => run([...line.split(' '), '--endpoints', db.endpoint], { directory });
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const exec = (db: Database, command: object) => db.exec({ tenantId: 7, ...command } as CommandInput);
const rowsOf = async (db: Database, table: string, more: object = {}) =>
  (await askWhole(db, { tenantId: 7, table, limit: 10_000, ...more })).rows;
const timersOf = (db: Database) =>
  rowsOf(db, '$timers', { where: { state: 'pending' }, select: ['timer', 'dueAt', 'everyMs', 'transaction'] });
const runsOf = async (db: Database) => (await rowsOf(db, 'runs')).map(({ text }) => text);
const countOf = async (db: Database) => (await rowsOf(db, 'counts'))[0]?.['n'];

const note = (text: string) => ({ type: 'Insert', table: 'runs', row: { text } });
const count = { type: 'Increment', table: 'counts', key: { id: 1 }, add: { n: 1 } };
const schedule = (timer: string, timing: object, ...commands: object[]) =>
  exec(from, { type: 'Schedule', timer, ...timing, commands });

async function succeeds(db: TestDatabase, line: string): Promise<string> {
  const { code, out, err } = await cli(db, line);
  expect(code, err).toBe(0);
  return out + err;
}

/** Exports the tenant, and edits each of its batches of timers. */
async function exportTenant(edit = (timers: Row[]): Row[] => timers): Promise<string> {
  const printed = await succeeds(from, 'export --tenant 7 --snapshot --out t.jsonl');
  const lines = readFileSync(path('t.jsonl'), 'utf8').trimEnd().split('\n');
  const edited = lines
    .map((line) => JSON.parse(line))
    .map((each) => (each.type === 'Transaction' ? { ...each, commands: edit(each.commands) } : each));
  writeFileSync(path('t.jsonl'), edited.map((each) => `${JSON.stringify(each)}\n`).join(''));
  return printed;
}

/** Makes the timers due in the past, as if the file were imported two days later. */
const overdue = (timers: Row[]): Row[] =>
  timers.map((each) => ({ ...each, at: Number(each['at']) - 48 * hourMs * 1000 }));

/** Runs `work` before each of the CLI's queries. */
function beforeQueries(work: (query: Query) => Promise<unknown> | undefined): void {
  const { query } = Database.prototype;
  vi.spyOn(Database.prototype, 'query').mockImplementation(async function (this: Database, asked, options) {
    if (this !== from && this !== to) await work(asked as Query);
    return query.call(this, asked, options);
  });
}

it('moves started actions with their ids, as of the snapshot, and only once', async () => {
  const start = { type: 'StartAction', name: 'mail', input: '{"to":"é"}' };
  await Promise.all(range(1_100).map((i) => exec(from, { ...start, caller: { id: `user ${i}`, role: 'call' } })));
  await exec(from, { ...start, runId: 'later', afterMs: hourMs, attempts: 3, backoffMs: 5 });
  await exec(from, { ...start, runId: 'failed', error: 'refused' });
  const select = ['runId', 'action', 'input', 'caller', 'state', 'attempts', 'backoffMs', 'lastError'];
  const actionsOf = async (db: Database) => [
    await rowsOf(db, '$actions', { select }),
    await rowsOf(db, '$actions', { select: ['dueAt'], where: { runId: 'later' } }),
  ];
  const before = await actionsOf(from);
  const cancel = { type: 'CancelAction', runId: 'later' };
  beforeQueries(({ table }) => (table === '$actions' ? exec(from, cancel) : undefined));
  expect(await exportTenant()).toMatch(/1,?102 started actions/);
  expect(await succeeds(to, 'import t.jsonl')).toMatch(/1,?102 started actions stored/);
  expect(await actionsOf(to)).toEqual(before);
  await exec(to, cancel);
  await succeeds(to, 'import t.jsonl');
  expect(await rowsOf(to, '$actions')).toHaveLength(1_101);
});

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'kimberlite-timers-'));
  [from, to] = await Promise.all([startDatabase({ functions }), startDatabase({ functions })]);
  await exec(from, { type: 'CreateTenant', name: 'moving' });
  const generated = { type: 'int', generated: 'id' };
  await exec(from, {
    type: 'CreateTable',
    table: 'runs',
    columns: { id: generated, text: 'text' },
    primaryKey: ['id'],
  });
  const columns = { id: 'int', n: 'int', blob: 'bytes?' };
  await exec(from, { type: 'CreateTable', table: 'counts', columns, primaryKey: ['id'] });
  await exec(from, { type: 'Insert', table: 'counts', row: { id: 1, n: 0 } });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await Promise.all([from.close(), to.close()]);
  rmSync(directory, { recursive: true, force: true });
});

describe('an export', () => {
  it('carries every kind of timer with its due time, past full quotas', async () => {
    const deep = range(31).reduce<unknown>((inner) => [inner], 1);
    await schedule(
      'once',
      { afterMs: hourMs, if: [{ table: 'counts', key: { id: 1 }, where: { n: 0 } }] },
      note('once'),
    );
    await schedule('every', { afterMs: 2 * hourMs, everyMs: 100 * hourMs }, count);
    await schedule('say', { afterMs: hourMs }, { type: 'Publish', topic: 't', message: deep });
    await schedule('done', { afterMs: 0 }, { type: 'Send', inbox: 'ada', message: 1 });
    await from.tenant(7).schedule('call', { afterMs: 3 * hourMs }, 'note', { text: 'call' });
    await from.tenant(7).schedule('cron', { cron: cronInMonths(6), timeZone: 'Asia/Tokyo' }, 'note', { text: 'cron' });
    await exec(from, { type: 'SetQuota', quotaRows: 1, quotaCommandsPerSecond: 1 });
    await from.advanceTime(1);

    expect(await exportTenant()).toContain('1 rows of 2 tables and 5 timers');
    expect(await succeeds(to, 'import t.jsonl')).toContain('5 timers set');

    expect(await timersOf(to)).toEqual(await timersOf(from));
    expect(await rowsOf(to, '$tenants')).toMatchObject([{ quotaRows: 1, quotaCommandsPerSecond: 1 }]);
    await exec(to, { type: 'SetQuota', quotaRows: null, quotaCommandsPerSecond: null });
    await to.advanceTime(4 * hourMs);
    expect([await runsOf(to), await countOf(to)]).toEqual([['once', 'call'], 1]);
  });

  it('keeps bytes, large integers and conditions on row versions', async () => {
    const blob = Uint8Array.of(0, 255);
    const old = (await exec(from, { type: 'Insert', table: 'counts', row: { id: 2, n: 0 } })).position;
    for (const n of range(9)) await exec(from, { type: 'Upsert', table: 'counts', row: { id: 2, n } });
    const ifVersion = (await exec(from, { type: 'Upsert', table: 'counts', row: { id: 1, n: 0 } })).position;
    const later = { afterMs: hourMs };
    await schedule('a', { ...later, if: [{ table: 'counts', key: { id: 1 }, version: ifVersion }] }, note('current'));
    await schedule('b', { ...later, if: [{ table: 'counts', key: { id: 2 }, version: old }] }, note('stale'));
    await schedule('c', later, { type: 'Upsert', table: 'counts', row: { id: 1, n: 2n ** 60n, blob }, ifVersion });
    await exportTenant();
    await succeeds(to, 'import t.jsonl');
    await to.advanceTime(2 * hourMs);
    expect(await runsOf(to)).toEqual(['current']);
    expect((await rowsOf(to, 'counts'))[0]).toEqual({ id: 1, n: String(2n ** 60n), blob: 'AP8=' });
    expect(
      JSON.parse(await succeeds(to, 'import t.jsonl --json').then((text) => text.split('\n')[0] ?? '')),
    ).toMatchObject({
      timers: 0,
      timersSetBefore: 3,
    });
  });

  it('reads timers and rows from one snapshot while timers run and are cancelled', async () => {
    await exec(from, { type: 'CreateTenant', tenantId: 1, name: 'first' });
    await Promise.all(range(60).map((i) => schedule(`t${i}`, { afterMs: (i + 1) * hourMs }, count)));
    let cancelled = 0;
    let isHeld = false;
    beforeQueries(async ({ table }) => {
      // Every query after the one that chooses the snapshot finds other timers.
      if (isHeld) await Promise.all([from.advanceTime(hourMs), from.tenant(7).cancel(`t${59 - cancelled++}`)]);
      isHeld ||= table === '$timers';
    });
    await succeeds(from, 'export --snapshot --out t.jsonl');
    vi.restoreAllMocks();
    expect(await countOf(from)).toBeGreaterThan(3);
    await succeeds(to, 'import t.jsonl');
    await to.advanceTime(61 * hourMs);
    expect(await countOf(to)).toBe(60);
  });

  it('starts again if the node has lost its hold on the timers', async () => {
    await schedule('a', { afterMs: 100 * hourMs }, count);
    let losses = 1;
    beforeQueries(async ({ table, at }) => {
      if (table !== '$timers' || at === undefined || losses-- <= 0) return;
      // The first write finds the hold idle, and the second ends it.
      for (const ms of [1_000, 60_000]) {
        await from.advanceTime(ms);
        await exec(from, count);
      }
    });
    expect(await exportTenant()).toContain('and 1 timer');
    expect(readFileSync(path('t.jsonl'), 'utf8')).toContain('"n":2');
    losses = 3;
    expect(await cli(from, 'export --snapshot')).toMatchObject({ code: 1, err: expect.stringContaining('snapshot') });
    losses = 3;
    expect(await succeeds(from, 'export')).toContain('kept losing its snapshot of the timers');
  });

  it('says which timers it leaves out', async () => {
    await schedule('kept', { afterMs: hourMs }, count);
    await schedule('doomed', { afterMs: hourMs }, note('never'));
    const some = await succeeds(from, 'export counts --tenant 7');
    expect(some).toContain('leaves out 2 pending timers: only an export of all tables');
    expect(some).not.toContain('Schedule');
    await exec(from, { type: 'DropTable', table: 'runs' });
    expect(await exportTenant()).toContain('leaves out 1 timer ("doomed" of tenant 7)');
    expect(await succeeds(to, 'import t.jsonl')).toContain('1 timer set');

    const missing = { code: 'ColumnNotFound', message: 'none', outcome: 'not-applied', retryable: false } as const;
    beforeQueries(({ select }) =>
      select?.includes('transaction') ? Promise.reject(new KimberliteError(missing)) : undefined,
    );
    expect(await succeeds(from, 'export')).toContain('leaves out 2 pending timers: the nodes run a release that');
  });

  it('carries the timers of a tenant without tables', async () => {
    for (const table of ['runs', 'counts']) await exec(from, { type: 'DropTable', table });
    await schedule('say', { everyMs: hourMs }, { type: 'Publish', topic: 't', message: 1 });
    await exec(from, { type: 'SetQuota', quotaBytes: 1 });
    await exportTenant();
    expect(existsSync(path('t.jsonl.progress'))).toBe(false);
    await succeeds(to, 'import t.jsonl');
    expect(await timersOf(to)).toEqual(await timersOf(from));
  });

  it('reads a past state of a data directory, in which no overdue timer has run', async () => {
    const stored = await startDatabase({ directory: path('node'), functions });
    await from.tenant(7).schedule('call', { afterMs: hourMs }, 'note', { text: 'call' });
    await schedule('once', { afterMs: hourMs }, count);
    await exportTenant();
    await succeeds(stored, 'import t.jsonl');
    const { position } = await exec(stored, { type: 'DeleteTenant' });
    await stored.close();

    const line = `export --backup node/node --before ${position} --tenant 7 --out back.jsonl`;
    expect((await run(line.split(' '), { directory })).err).toContain(`and 2 timers, as of position ${position - 1}`);
    await succeeds(to, 'import back.jsonl');
    await to.advanceTime(2 * hourMs);
    expect([await runsOf(to), await countOf(to)]).toEqual([['call'], 1]);
    expect((await cli(from, 'export --before 5')).code).toBe(2);
  });
});

describe('an import', () => {
  it('does not run a timer again when it is repeated', async () => {
    await schedule('once', { afterMs: hourMs }, note('once'));
    await exportTenant(overdue);
    await succeeds(to, 'import t.jsonl');
    await to.advanceTime(2 * hourMs);
    expect(await succeeds(to, 'import t.jsonl')).toContain('an earlier import of this file set 1 timer');
    await to.advanceTime(1);
    expect(await runsOf(to)).toEqual(['once']);
  });

  it('sets later timers before an overdue one can cancel them', async () => {
    await schedule('paid', { afterMs: hourMs }, { type: 'Cancel', timer: 'timeout' });
    await Promise.all(range(600).map((i) => schedule(`t${i}`, { afterMs: 100 * hourMs }, count)));
    await schedule('timeout', { afterMs: 101 * hourMs }, note('timeout'));
    await exportTenant(overdue);
    await succeeds(to, 'import t.jsonl');
    await to.advanceTime(1);
    expect((await timersOf(to)).map(({ timer }) => timer).sort()).toEqual(
      range(600)
        .map((i) => `t${i}`)
        .sort(),
    );
  });

  it('holds a backlog of overdue timers until all are set, and releases only its own hold', async () => {
    await schedule('paid', { afterMs: hourMs }, { type: 'Cancel', timer: 'timeout' });
    await Promise.all(range(300).map((i) => schedule(`t${i}`, { afterMs: 2 * hourMs }, count)));
    await schedule('timeout', { afterMs: 3 * hourMs }, note('timeout'));
    await exportTenant(overdue);
    let saved = '';
    beforeQueries(async ({ where }) => {
      if (where?.['table'] !== '') return;
      saved = readFileSync(path('t.jsonl.progress'), 'utf8');
      await to.advanceTime(1);
    });
    await succeeds(to, 'import t.jsonl');
    vi.restoreAllMocks();
    await to.advanceTime(1);
    expect([await runsOf(to), await countOf(to)]).toEqual([[], 300]);

    const holdOf = async () => (await rowsOf(to, '$tenants', { select: ['heldAt'] }))[0]?.['heldAt'];
    await exec(to, { type: 'HoldWork', held: true });
    expect(await succeeds(to, 'import t.jsonl')).toContain('kimberlite work release --tenant 7');
    expect(await holdOf()).not.toBeNull();
    // This is what an import leaves if it is killed before its last batch.
    writeFileSync(path('t.jsonl.progress'), saved);
    expect(await succeeds(to, 'import t.jsonl --resume')).not.toContain('stay held');
    expect(await holdOf()).toBeNull();
  });

  it('resumes after a rejected batch, and runs each timer once', async () => {
    await Promise.all(range(600).map((i) => schedule(`t${i}`, { afterMs: hourMs }, count)));
    await exportTenant(overdue);
    await exec(to, { type: 'CreateTenant', name: 'small', quotaRows: 300 });
    expect(await cli(to, 'import t.jsonl')).toMatchObject({ code: 1, err: expect.stringContaining('quota') });
    expect((await cli(to, 'import t.jsonl --resume')).code).toBe(1);
    await to.advanceTime(1);
    expect(await countOf(to)).toBe(256);
    await exec(to, { type: 'SetQuota', quotaRows: null });
    await succeeds(to, 'import t.jsonl --resume');
    await to.advanceTime(1);
    expect(await countOf(to)).toBe(600);
  });

  it('saves its progress before the first timer, so that a killed import does not undo a run', async () => {
    await schedule('once', { afterMs: hourMs }, count);
    await exportTenant(overdue);
    let saved = '';
    beforeQueries(({ where }) => {
      if (where?.['table'] === '') saved = readFileSync(path('t.jsonl.progress'), 'utf8');
      return undefined;
    });
    await succeeds(to, 'import t.jsonl');
    await to.advanceTime(1);
    writeFileSync(path('t.jsonl.progress'), saved);
    await succeeds(to, 'import t.jsonl --resume');
    await to.advanceTime(1);
    expect(await countOf(to)).toBe(1);
  });

  it('stops before a timer that calls a mutation if the cluster has no functions', async () => {
    await from.tenant(7).schedule('call', { afterMs: hourMs }, 'note', { text: 'call' });
    await exportTenant();
    await to.close();
    to = await startDatabase({ directory: path('node') });
    expect(await cli(to, 'import t.jsonl')).toMatchObject({
      code: 1,
      err: expect.stringContaining('runs no functions'),
    });
    await to.close();
    to = await startDatabase({ directory: path('node'), functions });
    expect(await succeeds(to, 'import t.jsonl --resume')).toContain('1 timer set');
  });
});
