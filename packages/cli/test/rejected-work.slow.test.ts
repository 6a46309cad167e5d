import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Database, KimberliteError, Table, Tenant } from '@kimberlite/client';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { OneNodeServer } from '../../client/test/one-node-server.ts';
import { type Ran, run } from './harness.ts';

const at = { tenantId: 1, table: 't' };
const tenant = { type: 'CreateTenant', tenantId: 1, name: 'one' };
const table = { type: 'CreateTable', ...at, columns: { id: 'int', n: 'int' }, primaryKey: ['id'] };
const index = { type: 'CreateIndex', ...at, index: 'i', columns: ['n'] };
const projection = { type: 'CreateProjection', ...at, projection: 'p', aggregates: { rows: 'count' } };
const insert = (id: unknown, n = id) => ({ type: 'Insert', ...at, row: { id, n } });

let server: OneNodeServer;
let directory: string;
beforeEach(async () => {
  server = await OneNodeServer.start(await freePort());
  directory = mkdtempSync(join(tmpdir(), 'kimberlite-rejected-'));
  await cli(['exec', JSON.stringify([tenant, table])]);
});
afterEach(async () => {
  vi.restoreAllMocks();
  await server.stop();
  rmSync(directory, { recursive: true, force: true });
});

const cli = (argv: string[], stdin = ''): Promise<Ran> =>
  run([...argv, '--endpoints', server.endpoint], { directory, stdin });

async function importLines(lines: readonly unknown[], ...flags: string[]): Promise<unknown> {
  writeFileSync(join(directory, 'in.jsonl'), lines.map((each) => JSON.stringify(each)).join('\n'));
  const { code, out } = await cli(['import', 'in.jsonl', '--json', ...flags]);
  return { code, ...JSON.parse(out) };
}

async function storedIds(): Promise<number[]> {
  const { out } = await cli(['query', JSON.stringify({ ...at, limit: 10_000 }), '--json']);
  return JSON.parse(out).rows.map(({ id }: { id: number }) => id);
}

describe('import', () => {
  it('applies the commands of an array like those of separate lines', async () => {
    const lines = [[tenant, table, insert(1)], insert(2), []];
    expect(await importLines(lines)).toEqual({ code: 0, ok: true, lines: 3, alreadyThere: 2 });
    expect(await storedIds()).toEqual([1, 2]);
  });

  it.each([5, 3000])(
    'names a rejected command in an array of %i, and resumes without repeating any',
    async (length) => {
      const ids = Array.from({ length }, (_, i) => i + 1);
      const lines = (...wrong: number[]) => [
        insert(0),
        ids.map((id) => insert(wrong.includes(id) ? 'x' : id)),
        insert(-1),
      ];
      const failure = (command: number) => ({ code: 1, ok: false, error: { code: 'TypeMismatch', line: 2, command } });
      expect(await importLines(lines(2, length))).toMatchObject(failure(2));
      expect(await importLines(lines(length), '--resume')).toMatchObject(failure(length));
      expect(await importLines(lines(), '--resume')).toMatchObject({ code: 0, lines: 3 });
      expect(await storedIds()).toEqual([-1, 0, ...ids]);
    },
  );

  it.each([[null], [[null]], [[{ id: 1, n: 1 }]], [[[7]]]])('fails on the line %j', async (line) => {
    expect(await importLines([line])).toMatchObject({ code: 1, error: { code: 'InvalidCommand', line: 1 } });
  });

  it.each([
    ['another primary key', { ...table, primaryKey: ['id', 'n'] }],
    ['a projection in place of the table', { ...table, table: 'p' }],
    ['an index that is not unique', { ...index, unique: true }],
    ['an index on other columns', { ...index, columns: ['id'] }],
    ['a projection with other groups', { ...projection, groupBy: ['n'] }],
    ['a table in place of the projection', { ...projection, projection: 't' }],
  ])('stops before the rows when it finds %s', async (_name, command) => {
    await importLines([index, projection]);
    expect(await importLines([table, index, projection, command, insert(1)])).toMatchObject({
      code: 1,
      error: { code: 'DefinitionConflict', line: 4 },
    });
    expect(await storedIds()).toEqual([]);
  });

  it('reports a failed index that was created after a rejected line', async () => {
    const rows = Array.from({ length: 1200 }, (_, id) => insert(id, Math.min(id, 1198)));
    const lines = (id: unknown) => [...rows, insert(id), { ...index, unique: true }];
    expect(await importLines(lines('x'))).toMatchObject({ code: 1, error: { line: 1201 } });
    expect(await importLines(lines(-1), '--resume')).toMatchObject({ code: 1, error: { index: 'i' } });
  });
});

it.each([[['exec', '-']], [['repl']]])('%j reports each command of a nested array', async (argv) => {
  const { code, out } = await cli([...argv, '--json'], JSON.stringify([[insert(1), insert(1)]]));
  expect(JSON.parse(out)).toMatchObject([{ ok: true }, { ok: false, error: { code: 'DuplicateKey' } }]);
  expect(code).toBe(1);
});

it.each([
  'export --tenant 9',
  'export missing',
  'tables --tenant 9',
  'describe missing',
  'query {"tenantId":1,"table":"missing"}',
])('%s fails', async (typed) => {
  expect(await cli(typed.split(' '))).toMatchObject({
    code: 1,
    err: expect.stringMatching(/no (table|tenant)|does not exist/),
  });
});

describe('bench', () => {
  const refusal = new KimberliteError({ code: 'DiskFull', message: 'full', retryable: true, outcome: 'not-applied' });
  const bench = (warmUp: string) => cli(['bench', '--seconds', '1', '--clients', '2', '--warm-up', warmUp, '--json']);

  it('prints its figures and fails when a call failed', async () => {
    vi.spyOn(Table.prototype, 'upsert').mockRejectedValueOnce(refusal);
    const { code, out } = await bench('0');
    expect({ code, ...JSON.parse(out) }).toMatchObject({ code: 1, errorCodes: { DiskFull: 1 } });
  });

  it('fails when a call failed during the warm-up', async () => {
    vi.spyOn(Table.prototype, 'upsert').mockRejectedValueOnce(refusal);
    expect(await bench('1')).toMatchObject({ code: 1, err: expect.stringContaining('DiskFull') });
  });

  it('fails when it cannot delete its tenant', async () => {
    vi.spyOn(Database.prototype, 'deleteTenant').mockRejectedValueOnce(refusal);
    expect(await bench('0')).toMatchObject({ code: 1, err: expect.stringContaining('DeleteTenant') });
  });

  describe('in transfer mode', { timeout: 30_000 }, () => {
    const transfers = () => cli('bench --mode transfer --seconds 1 --clients 2 --warm-up 0 --json'.split(' '));
    const tenants = async () =>
      JSON.parse((await cli(['query', '{"tenantId":0,"table":"$tenants"}', '--json'])).out).rows;

    it('counts each transaction as one write and deletes its tenant', async () => {
      const transaction = vi.spyOn(Tenant.prototype, 'transaction');
      const { code, out, err } = await transfers();
      const writes = transaction.mock.calls.length;
      expect({ code, err, ...JSON.parse(out) }).toMatchObject({ code: 0, err: '', mode: 'transfer', writes, reads: 0 });
      expect(await tenants()).toMatchObject([{ tenantId: 1 }]);
    });

    it('fails and deletes its tenant when the total changes', async () => {
      vi.spyOn(Tenant.prototype, 'transaction').mockImplementationOnce(function (this: Tenant) {
        return this.transaction((tx) => void tx.table('accounts').increment({ id: 0 }, { balance: -1 }));
      });
      const changed = expect.stringContaining('changed from 100000000000000 to 99999999999999');
      expect(await transfers()).toMatchObject({ code: 1, err: changed });
      expect(await tenants()).toMatchObject([{ tenantId: 1 }]);
    });

    it('fails when it cannot read the total', async () => {
      vi.spyOn(Table.prototype, 'query').mockRejectedValueOnce(refusal);
      expect(await transfers()).toMatchObject({ code: 1, err: expect.stringContaining('could not be checked') });
    });
  });
});
