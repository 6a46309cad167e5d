import { readFileSync } from 'node:fs';
import { Database } from '@kimberlite/client';
import { parse } from 'csv-parse/sync';
import fc from 'fast-check';
import stringWidth from 'string-width';
import { describe, expect, it, vi } from 'vitest';
import { useCluster } from './cluster-fixture.ts';

const { cli, exec, createTable, importFile, rows, path } = useCluster();

const insert = (row: object) => ({ type: 'Insert', table: 't', row });
const query = (more: object = {}): string => JSON.stringify({ tenantId: 1, table: 't', ...more });

describe('CSV', () => {
  const pieces = [...`=+-@'",;\t\r\n \\u01a\0\u001b\u202e\u00a0\ufeffé😀`, '\r\n', '\\u001b', 'null', 'true', 'Total'];
  const text = fc.array(fc.constantFrom(...pieces), { maxLength: 5 }).map((parts) => parts.join(''));
  const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String);
  const row = fc.record({
    text: fc.option(text),
    int: fc.option(int64),
    float: fc.option(fc.double({ noNaN: true, noDefaultInfinity: true })),
    bool: fc.option(fc.boolean()),
    time: fc.option(fc.oneof(int64, fc.maxSafeInteger())),
    bytes: fc.option(fc.uint8Array().map((bytes) => Buffer.from(bytes).toString('base64'))),
    json: fc.oneof(text, fc.integer(), fc.record({ a: fc.array(text) }), fc.constant(null)),
  });
  const columns = {
    ...{ id: 'int', text: 'text?', int: 'int?', float: 'float?' },
    ...{ bool: 'bool?', time: 'timestamp?', bytes: 'bytes?', json: 'json?' },
  };

  it('holds no formula or control sequence, and imports back unchanged', async () => {
    await createTable(columns);
    await exec(...fc.sample(row, { seed: 1, numRuns: 1_010 }).map((values, id) => insert({ id, ...values })));
    const before = await rows();
    const { out } = await cli(['export', 't', '--format', 'csv']);
    expect(out).not.toMatch(/[\0\u001b\u202e]|\r(?!\n)/);
    const cells: string[] = parse(out).flat();
    expect(cells.filter((cell) => /^\s*[=+\-@]|^[\t\r]/.test(cell) && !Number.isFinite(Number(cell)))).toEqual([]);
    expect((await cli(['query', query(), '--format', 'csv'])).out).toBe(out);
    await cli(['export', 't', '--format', 'csv', '--bom', '--out', 't.csv']);
    expect(readFileSync(path('t.csv'), 'utf8')).toBe(`\ufeff${out}`);

    await exec({ type: 'DropTable', table: 't' }, { type: 'CreateTable', table: 't', columns, primaryKey: ['id'] });
    expect(await importFile(out)).toMatchObject({ code: 0 });
    expect(await rows()).toEqual(before);
  });

  it('keeps its types under --create', async () => {
    await createTable({ id: 'int', zip: 'text', word: 'text', price: 'float' });
    await exec(insert({ id: 1, zip: '80331', word: 'true', price: 2 }));
    const { out } = await cli(['export', '--format', 'csv']);
    await exec({ type: 'DropTable', table: 't' });
    expect((await importFile(out, '--create')).out).toMatch(/zip +text.*word +text.*price +float/s);
  });

  it.each([
    [[{ id: '1', v: '' }]],
    [
      [
        { id: 'a', v: 'none' },
        { id: 'b', v: '1' },
        { id: 'c', v: '2' },
      ],
    ],
  ])('imports back a table of only text: %j', async (stored) => {
    await createTable({ id: 'text', v: 'text?' });
    await exec(...stored.map(insert));
    const { out } = await cli(['export', '--format', 'csv']);
    expect((await importFile(out, '--on-duplicate', 'replace')).code).toBe(0);
    expect(await rows()).toEqual(stored);
  });

  it('has a header without rows, respects a limit, and holds one table', async () => {
    await createTable({ id: 'int', v: 'text?' });
    expect((await cli(['query', query({ select: ['v'] }), '--format', 'csv'])).out).toBe('v\n');
    await exec(insert({ id: 1 }), insert({ id: 2 }));
    expect((await cli(['query', query({ limit: 1 }), '--format', 'csv'])).out).toBe('id,v\n1,\n');
    await exec({ type: 'CreateTable', table: 'u', columns: { id: 'int' }, primaryKey: ['id'] });
    expect(await cli(['export', '--format', 'csv'])).toMatchObject({ code: 2, out: '' });
  });
});

describe('an export during writes', () => {
  /** Runs `write` once, between the first page of rows and the second. */
  async function fillAndWriteLater(write: () => Promise<unknown>): Promise<void> {
    await importFile(`id,v\n${Array.from({ length: 1_100 }, (_, id) => `${id},old`).join('\n')}`, '--create');
    const read = Database.prototype.query;
    const spy = vi.spyOn(Database.prototype, 'query').mockImplementation(async function (this: Database, ...given) {
      if (given[0].cursor !== undefined) {
        spy.mockRestore();
        await write();
      }
      return read.apply(this, given);
    });
  }
  const change = () => exec({ type: 'Delete', table: 't', key: { id: 1_050 } }, insert({ id: 2_000, v: 'new' }));

  it.each([[['export']], [['export', '--format', 'csv']], [['query', query(), '--format', 'csv']]])(
    '%j is one snapshot',
    async (argv) => {
      await fillAndWriteLater(change);
      const { out } = await cli(argv);
      expect([out.match(/old/g)?.length, out.includes('new')]).toEqual([1_100, false]);
    },
  );

  it.each([[['export', '--no-snapshot']], [['export', '--format', 'csv', '--no-snapshot']]])(
    '%j reads the newest rows',
    async (argv) => {
      await fillAndWriteLater(change);
      expect((await cli(argv)).out).toContain('new');
    },
  );

  async function outrunHistory(): Promise<void> {
    await exec({ type: 'SetRetention', retainBytes: 1 });
    await exec(...[1, 2, 3].map((id) => insert({ id: -id, v: 'x'.repeat(100_000) })));
  }

  it('warns once its snapshot has left the history, and continues with the newest rows', async () => {
    await fillAndWriteLater(outrunHistory);
    const { out, err } = await cli(['export']);
    expect(err).toContain('so it is not consistent');
    expect(new Set(out.match(/"id":-?\d+/g)).size).toBe(1_103);
  });

  it('with --snapshot fails instead, and leaves a file that cannot be imported', async () => {
    await fillAndWriteLater(outrunHistory);
    const { out } = await cli(['export', '--snapshot', '--out', 'all.jsonl', '--json']);
    expect(JSON.parse(out)).toMatchObject({ ok: false, error: { code: 'SnapshotLost' } });
    expect((await cli(['import', 'all.jsonl'])).err).toContain('rows are missing');
  });
});

describe('output for people', () => {
  const born = '1815-12-10T00:00:00.000001Z';

  it('shows timestamps as ISO text, and --json as numbers', async () => {
    await createTable({ id: 'int', born: 'timestamp' });
    const aggregates = { first: { min: 'born' }, n: 'count' };
    await exec(insert({ id: 1, born }), { type: 'CreateProjection', projection: 'p', table: 't', aggregates });
    for (const more of [{}, { aggregates }, { table: 'p' }])
      expect((await cli(['query', query(more)])).out).toContain(born);
    expect((await cli(['repl', '--tenant', '1'], { stdin: 'find t' })).out).toContain(born);
    expect(await rows()).toEqual([{ id: 1, born: Date.parse('1815-12-10') * 1000 + 1 }]);
  });

  it('fits the terminal, and cuts only text', async () => {
    await createTable({ id: 'int', note: 'text', born: 'timestamp' });
    const note = '長い'.repeat(40);
    await exec(insert({ id: 1, note, born }), insert({ id: 2, note: 'short', born }));
    const shown = async (width: number, more = {}): Promise<string> => {
      const { out } = await cli(['query', query(more)], { width });
      expect(Math.max(...out.split('\n').map((line) => stringWidth(line)))).toBeLessThanOrEqual(width);
      expect(out).toContain(born);
      return out;
    };
    expect(await shown(60)).toContain('…');
    for (const whole of [await shown(40), await shown(60, { limit: 1 }), await shown(Infinity)]) {
      expect(whole.replaceAll(/\n +/g, '')).toContain(note);
    }
  });
});
