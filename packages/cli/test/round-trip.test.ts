import fc from 'fast-check';
import { expect, test } from 'vitest';
import { useCluster } from './cluster-fixture.ts';

const { cli, exec, createTable, rows } = useCluster();

const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String);
const float = fc.double({ noNaN: true, noDefaultInfinity: true });
const text = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.string(),
  fc.constantFrom('null', 'Total', '\\N', '1.10', '{}'),
);
const values = {
  int: int64,
  float,
  decimal: fc.tuple(int64, fc.nat()).map((parts) => parts.join('.')),
  text,
  uuid: fc.uuid(),
  bool: fc.boolean(),
  bytes: fc.uint8Array().map((bytes) => Buffer.from(bytes).toString('base64')),
  timestamp: fc.oneof(int64, fc.maxSafeInteger()),
  json: fc.oneof(text, float, fc.array(fc.record({ text, float }), { maxLength: 2 })),
};

test.each(['csv', 'jsonl'])('every column type survives an export as %s and its import', async (format) => {
  const columns = { id: 'int', ...Object.fromEntries(Object.keys(values).map((type) => [type, `${type}?`])) };
  await createTable(columns);
  const samples = fc.sample(fc.record(values, { requiredKeys: [] }), { seed: 1, numRuns: 400 });
  await exec(...samples.map((row, id) => ({ type: 'Insert', table: 't', row: { id, ...row } })));
  const before = await rows();
  const { out } = await cli(['export', 't', '--format', format]);
  await exec({ type: 'DropTable', table: 't' }, { type: 'CreateTable', table: 't', columns, primaryKey: ['id'] });
  const { code, err } = await cli(['import', '-', ...(format === 'csv' ? ['--table', 't'] : [])], { stdin: out });
  expect(code, err).toBe(0);
  expect(await rows()).toEqual(before);
});

test('an export names and leaves out a unique index that has failed, so that it can be imported', async () => {
  await createTable({ id: 'int', v: 'int' });
  await exec(...Array.from({ length: 1_100 }, (_, id) => ({ type: 'Insert', table: 't', row: { id, v: id % 1_099 } })));
  await exec({ type: 'CreateIndex', table: 't', index: 'by_v', columns: ['v'], unique: true });
  await expect.poll(() => rows('$indexes'), { timeout: 10_000 }).toMatchObject([{ state: 'failed' }]);
  const { out, err } = await cli(['export']);
  await exec({ type: 'DeleteTenant' });
  expect((await cli(['import', '-'], { stdin: out })).code).toBe(0);
  expect(err).toContain('index "by_v"');
});

/** An export whose last two rows have these names, under a unique index that ignores case. */
function unitsExport(count: number, ...last: string[]): string {
  const at = { tenantId: 1, table: 't' };
  const names = [...Array.from({ length: count - last.length }, (_, i) => `unit ${i}`), ...last];
  const commands = [
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...at, columns: { id: 'int', name: 'text' }, primaryKey: ['id'] },
    ...names.map((name, id) => ({ type: 'Upsert', ...at, row: { id, name } })),
    { type: 'CreateIndex', ...at, index: 'by_name', columns: ['name'], unique: true, ignoreCase: true },
  ];
  return commands.map((command) => JSON.stringify(command)).join('\n');
}

// The larger index is built in the background.
test.each([2, 1_100])(
  '%i rows with texts that 0.3.0 told apart import, and so does their next export',
  async (count) => {
    let file = unitsExport(count, '\u00b5m', '\u03bcm');
    for (let round = 0; round < 2; round++) {
      const { code, err } = await cli(['import', '-'], { stdin: file });
      expect([code, err]).toEqual([0, expect.stringContaining('Index "by_name" keeps rows')]);
      expect(await rows()).toHaveLength(count);
      expect(await rows('$indexes')).toMatchObject([{ state: 'ready', unique: true, ignoreCase: true }]);
      await exec({ type: 'Insert', table: 't', row: { id: -1, name: 'so' } });
      await expect(exec({ type: 'Insert', table: 't', row: { id: -2, name: '\u017fO' } })).rejects.toThrow(
        'UniqueViolation',
      );
      await exec({ type: 'Delete', table: 't', key: { id: -1 } });
      file = (await cli(['export'])).out;
      await exec({ type: 'DeleteTenant' });
    }
  },
);

test.each([2, 1_100])('%i rows with duplicates under both foldings still fail to import', async (count) => {
  const { code, err } = await cli(['import', '-'], { stdin: unitsExport(count, 'km', 'KM') });
  expect([code, err]).toEqual([1, expect.stringContaining('unique index "by_name"')]);
});

test('a json default that is a string stays one, even if it reads as an array or object', async () => {
  const defaults = { a: '[1]', b: [1], c: '{}', d: {} };
  const columns = Object.entries(defaults).map(([name, value]) => [name, { type: 'json', default: value }]);
  await createTable({ id: 'int', ...Object.fromEntries(columns) });
  expect.soft((await cli(['describe', 't'])).out).toMatch(/a +json +no +"\[1\]"\s+b +json +no +\[1\]/);
  const { out } = await cli(['export']);
  await exec({ type: 'DeleteTenant' });
  expect((await cli(['import', '-'], { stdin: out })).code).toBe(0);
  await exec({ type: 'Insert', table: 't', row: { id: 1 } });
  expect(await rows()).toEqual([{ id: 1, ...defaults }]);
});

test('a text index survives an export and its import', async () => {
  await createTable({ id: 'int', title: 'text' });
  await exec(
    { type: 'CreateIndex', table: 't', index: 'words', search: ['title'] },
    ...['Green tea', 'Coffee'].map((title, id) => ({ type: 'Insert', table: 't', row: { id, title } })),
  );
  const { out } = await cli(['export']);
  await exec({ type: 'DeleteTenant' });
  expect((await cli(['import', '-'], { stdin: out })).code).toBe(0);
  const tenantId = Number(/"tenantId":(\d+)/.exec(out)?.[1]);
  const query = JSON.stringify({ tenantId, table: 't', search: { index: 'words', text: 'TEA' } });
  expect(JSON.parse((await cli(['query', query, '--json'])).out).rows).toEqual([{ id: 0, title: 'Green tea' }]);
});
