import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Database } from '@kimberlite/client';
import type { CommandInput } from '@kimberlite/kernel';
import { askWhole } from '@kimberlite/tooling';
import fc from 'fast-check';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { startDatabase, type TestDatabase } from '../../testing/src/index.ts';
import { run } from './harness.ts';

type Row = Record<string, unknown>;

let db: TestDatabase;
let directory: string;
/** Each test has its own tenants. */
let [source, copy] = [0, 0];

beforeAll(async () => {
  db = await startDatabase();
});
afterAll(() => db.close());
beforeEach(async () => {
  [source, copy] = [copy + 1, copy + 2];
  directory = mkdtempSync(join(tmpdir(), 'kimberlite-related-'));
  await exec(source, { type: 'CreateTenant', name: 'source' });
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(directory, { recursive: true, force: true });
});

const cli = (line: string) => run([...line.split(' '), '--endpoints', db.endpoint], { directory });
const path = (name: string): string => join(directory, name);
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

async function exec(tenantId: number, ...commands: object[]): Promise<void> {
  for (const command of commands) await db.exec({ tenantId, ...command } as CommandInput);
}

const table = (name: string, columns: object, more: object = {}) => ({
  type: 'CreateTable',
  table: name,
  columns: { id: 'int', ...columns },
  primaryKey: ['id'],
  ...more,
});
const to = (parent: string, column: string, onDelete = 'restrict') => ({ columns: [column], table: parent, onDelete });
const insert = (name: string, rows: readonly Row[], more: object = {}) => ({
  type: 'InsertMany',
  table: name,
  rows,
  ...more,
});

const rowsOf = async (tenantId: number, name: string, select = ['*', '$expiresAt']) =>
  (await askWhole(db, { tenantId, table: name, select })).rows;

async function contentOf(tenantId: number) {
  const tables = await rowsOf(tenantId, '$tables', ['table', 'columns', 'primaryKey', 'references', 'checks']);
  const indexes = await rowsOf(tenantId, '$indexes', ['index', 'columns', 'unique', 'ignoreCase', 'state']);
  return { tables, indexes, rows: await Promise.all(tables.map((row) => rowsOf(tenantId, String(row['table'])))) };
}

/** Writes the export as `copy.jsonl`, addressed to the second tenant. */
function readdress(edit = (text: string) => text): void {
  const text = readFileSync(path('all.jsonl'), 'utf8').replaceAll(`"tenantId":${source},`, `"tenantId":${copy},`);
  writeFileSync(path('copy.jsonl'), edit(text));
}

async function exportCopy(tables = '', edit?: (text: string) => string): Promise<string> {
  rmSync(path('all.jsonl'), { force: true });
  const { code, err } = await cli(`export ${tables}--tenant ${source} --out all.jsonl`);
  expect(code, err).toBe(0);
  readdress(edit);
  return err;
}

async function imports(line = 'import copy.jsonl'): Promise<string> {
  const { code, err } = await cli(line);
  expect(code, err).toBe(0);
  return err;
}

/** Teams and staff refer to each other, staff to their successors in a ring, and awards to staff. */
const company = [
  table('teams', { leadId: 'int?', budget: { type: 'decimal', default: '0.50' } }),
  table(
    'staff',
    {
      teamId: 'int',
      nextId: 'int?',
      email: 'text?',
      badge: { type: 'uuid', generated: 'uuid' },
      role: { type: 'text', values: ['dev', 'ops'], default: 'dev' },
    },
    {
      references: { team: to('teams', 'teamId', 'cascade'), next: to('staff', 'nextId', 'setNull') },
      checks: { positive: { id: { gt: 0 } } },
    },
  ),
  table(
    'awards',
    { staffId: 'int' },
    { references: { winner: { ...to('staff', 'staffId', 'cascade'), inverse: 'won' } } },
  ),
  { type: 'AlterTable', table: 'teams', addReferences: { lead: to('staff', 'leadId', 'setNull') } },
  { type: 'AlterTable', table: 'staff', change: { role: { default: 'ops' } } },
  { type: 'CreateIndex', table: 'staff', index: 'byEmail', columns: ['email'], unique: true, ignoreCase: true },
];

const hire = (count: number): Promise<void> =>
  exec(source, ...company, {
    type: 'Transaction',
    commands: [
      insert('teams', [{ id: 1, leadId: count, budget: '-12345678901234567890.01' }]),
      insert(
        'staff',
        range(count).map((id) => ({ id, teamId: 1, nextId: (id % count) + 1, email: `A${id}@b` })),
      ),
      insert('awards', [{ id: 1, staffId: 2 }]),
    ],
  });

describe('an export', () => {
  it('reproduces constraints, cycles and the new types, and can be imported twice', async () => {
    await hire(1_100);
    await exportCopy();
    await imports();
    const original = await contentOf(source);
    expect(await contentOf(copy)).toEqual(original);
    expect(await imports()).toContain('8 already existed');
    expect(await contentOf(copy)).toEqual(original);
  });

  it.each([3, 300])('fills tables that already have their references, with a cycle of %i rows', async (count) => {
    await hire(count);
    await exec(copy, { type: 'CreateTenant', name: 'copy' }, ...company);
    await exportCopy();
    await imports();
    expect(await contentOf(copy)).toEqual(await contentOf(source));
  });

  it.each([3, 1_100])('names the row that violates a reference among %i, and resumes', async (count) => {
    await hire(count);
    await exportCopy('', (text) => text.replace(`"id":${count},"teamId":1,`, `"id":${count},"teamId":7,`));
    const { out } = await cli('import copy.jsonl --json');
    expect(JSON.parse(out).error).toMatchObject({ code: 'ReferenceViolation', table: 'staff', key: { id: count } });
    await exec(copy, { type: 'Update', table: 'staff', key: { id: count }, set: { teamId: 1 } });
    await imports('import copy.jsonl --resume');
    expect(await contentOf(copy)).toEqual(await contentOf(source));
  });

  it('applies onDelete to rows that expire before the import, also after the export was interrupted', async () => {
    await hire(3);
    await exec(
      source,
      insert('teams', [{ id: 2 }], { ttlMs: 60_000 }),
      insert(
        'staff',
        range(1_100).map((i) => ({ id: 10 + i, teamId: 2 })),
        { ttlMs: 3_600_000 },
      ),
      insert('awards', [{ id: 2, staffId: 11 }]),
      { type: 'Update', table: 'staff', key: { id: 1 }, set: { nextId: 11 }, ttlMs: 3_600_000 },
    );
    const { query } = Database.prototype;
    vi.spyOn(Database.prototype, 'query').mockImplementation(function (this: Database, ...args) {
      return args[0].table === 'awards' ? Promise.reject(new Error('cut')) : query.apply(this, args);
    });
    expect((await cli(`export --tenant ${source} --out all.jsonl`)).code).toBe(1);
    vi.restoreAllMocks();
    await db.advanceTime(61_000);
    await imports(`export --tenant ${source} --out all.jsonl --resume`);
    expect(readdirSync(directory)).toEqual(['all.jsonl']);
    readdress();
    await imports();
    await expect.poll(() => rowsOf(copy, 'teams')).toHaveLength(1);
    expect(await contentOf(copy)).toEqual(await contentOf(source));
    expect(await rowsOf(copy, 'staff')).toMatchObject([{ nextId: null, $expiresAt: expect.any(Number) }, {}, {}]);
  });

  it('of some tables adds the references whose parents exist', async () => {
    await hire(3);
    expect(await exportCopy('staff ')).toContain('refers to table "teams", which is not exported');
    const { referencesLeftOut } = JSON.parse((await cli('import copy.jsonl --json')).out);
    expect(referencesLeftOut).toEqual([{ tenantId: copy, table: 'staff', reference: 'team', parent: 'teams' }]);
    for (const tables of ['awards teams ', 'staff ']) {
      await exportCopy(tables);
      await imports();
    }
    expect(await contentOf(copy)).toEqual(await contentOf(source));
  });

  it.each([
    ['"onDelete":"cascade"', '"onDelete":"restrict"', 'has the reference'],
    ['"gt":0', '"gt":-1', 'has the check "positive"'],
    ['"positive"', '"other"', 'has no check "other"'],
    ['["dev","ops"]', '["dev","ops","qa"]', 'allows ["dev","ops"]'],
    ['"name":"email","type":"text?"', '"name":"email","type":"uuid?"', 'has the type text, not uuid'],
    ['"name":"email","type":"text?"', '"name":"email","type":"bytes?"', 'has the type text, not bytes'],
    [',"ignoreCase":true', '', 'has ignoreCase true, not false'],
  ])('conflicts with existing tables if %s is %s', async (before, after, message) => {
    await hire(3);
    await exec(copy, { type: 'CreateTenant', name: 'copy' }, ...company);
    await exportCopy('', (text) => text.replace(before, after));
    const { error } = JSON.parse((await cli('import copy.jsonl --json')).out);
    expect(error).toMatchObject({ code: 'DefinitionConflict', message: expect.stringContaining(message) });
  });
});

describe('an export of every type', () => {
  const columns = {
    f: 'float?',
    i: 'int?',
    s: 'text?',
    b: 'bytes?',
    at: 'timestamp?',
    j: 'json?',
    d: 'decimal?',
    ok: 'bool?',
  };
  const cell = <T>(values: fc.Arbitrary<T>) => fc.option(values, { freq: 10 });
  const int64 = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String);
  const row = fc.record({
    f: cell(fc.oneof(fc.double({ noNaN: true, noDefaultInfinity: true }), int64.map(Number))),
    i: cell(int64),
    s: cell(
      fc.oneof(fc.string({ unit: 'binary' }), fc.constantFrom('NULL', '\\N', '1', ' ', "'", '=1', 'Grand total')),
    ),
    b: cell(fc.uint8Array().map((bytes) => Buffer.from(bytes).toString('base64'))),
    at: cell(fc.oneof(int64, fc.maxSafeInteger())),
    j: cell(fc.jsonValue({ maxDepth: 2 }).filter((value) => !JSON.stringify(value).includes('__proto__'))),
    d: cell(fc.stringMatching(/^-?[1-9]\d{0,18}(\.\d{1,18})?$/)),
    ok: cell(fc.boolean()),
  });

  it('is imported unchanged from JSON lines and from CSV', async () => {
    const rows = fc.sample(row, { seed: 1, numRuns: 500 }).map((each, id) => ({ id, ...each }));
    await exec(source, table('t', columns), table('u', columns), insert('t', rows));
    const original = await rowsOf(source, 't');
    await exportCopy();
    await imports();
    expect(await rowsOf(copy, 't')).toEqual(original);
    await imports(`export t --tenant ${source} --format csv --out t.csv`);
    await imports(`import t.csv --tenant ${source} --table u`);
    expect(await rowsOf(source, 'u')).toEqual(original);
  });
});

it('does not take a projection of other rows for the exported one', async () => {
  const projection = { type: 'CreateProjection', table: 't', projection: 'p', groupBy: [], aggregates: { n: 'count' } };
  await exec(source, table('t', {}), { ...projection, where: { id: { gt: 1 } } });
  await exportCopy();
  await imports();
  await imports();
  readdress((text) => text.replace('"gt":1', '"gt":2'));
  expect((await cli('import copy.jsonl')).err).toContain('has where {"id":{"gt":1}}, not {"id":{"gt":2}}');
});

describe('a file of rows', () => {
  const tree = (parentId = 'int?') =>
    table(
      't',
      { parentId, v: { type: 'text?', values: ['a', 'b'] } },
      { references: { parent: to('t', 'parentId') }, checks: { small: { id: { lt: 5_000 } } } },
    );

  function load(lines: readonly string[], flags = '', name = 't') {
    writeFileSync(path('in.csv'), lines.join('\n'));
    return cli(`import in.csv --tenant ${source} --table ${name}${flags}`);
  }

  const ring = (count: number): string[] => range(count).map((id) => `${id},${(id % count) + 1}`);
  const stored = async (): Promise<string[]> =>
    (await rowsOf(source, 't')).map(({ id, parentId }) => `${id},${parentId ?? ''}`);

  it.each([
    ['children before their parents', range(1_200).map((id) => `${id},${id === 1_200 ? '' : id + 1}`), 'int?'],
    ['a cycle of required references', ring(3), 'int'],
    ['a cycle beyond one transaction', ring(600), 'int?'],
  ])('may have %s', async (_, lines, type) => {
    await exec(source, tree(type));
    expect((await load(['id,parentId', ...lines])).err).toContain(`${lines.length} rows imported`);
    expect(await stored()).toEqual(lines);
    expect(existsSync(path('in.csv.progress'))).toBe(false);
  });

  it('names a required cycle that no transaction holds', async () => {
    await exec(source, tree('int'));
    expect((await load(['id,parentId', ...ring(300)])).err).toContain('Line 2: the row is one of 300');
  });

  it('names the line of a missing parent, and resumes', async () => {
    await exec(source, tree());
    const lines = ['1,2', '2,9', '3,4', '4,'];
    expect((await load(['id,parentId', ...lines])).err).toMatch(/Line 3: .*reference "parent".*Add the missing row/s);
    expect((await load(['id,parentId', ...lines, '9,1'], ' --resume')).code).toBe(0);
    expect(await stored()).toEqual([...lines, '9,1']);
  });

  it('completes a long cycle that was interrupted', async () => {
    await exec(
      source,
      tree(),
      insert(
        't',
        range(100).map((id) => ({ id })),
      ),
    );
    expect((await load(['id,parentId', ...ring(300)], ' --resume')).code).toBe(0);
    expect(await stored()).toEqual(ring(300));
  });

  it('waits for a rate quota', async () => {
    await exec(source, tree(), { type: 'SetQuota', quotaCommandsPerSecond: 20 });
    const lines = range(30).map((id) => `${id},${id === 30 ? '' : id + 1}`);
    expect((await load(['id,parentId', ...lines])).code).toBe(0);
    expect(await stored()).toEqual(lines);
  });

  it.each([
    ['skip', ['1,3', '2,3', '3,'], '3 rows imported'],
    ['replace', ['1,', '2,1', '3,'], '5 rows imported'],
  ])('keeps the order of duplicates with %s', async (action, expected, summary) => {
    await exec(source, tree());
    const { err } = await load(['id,parentId', '1,3', '2,3', '2,1', '1,', '3,'], ` --on-duplicate ${action}`);
    expect([await stored(), err]).toEqual([expected, expect.stringContaining(summary)]);
  });

  it('names the line of a failed check, and of a value that is not allowed', async () => {
    await exec(source, tree());
    expect((await load(['id,v', '1,a', '2,c'])).err).toContain('Line 3, column "v": "c" is not an allowed value');
    expect(await stored()).toEqual([]);
    expect((await load(['id,v', '1,a', '5000,b'])).err).toMatch(/Line 3: .* fails the check "small"/);
  });

  it('names the table to import first', async () => {
    await exec(source, ...company);
    const awards = ['id,staffId', '1,2'];
    expect((await load(awards, '', 'awards')).err).toMatch(/Line 2: .*is empty.*Import table "staff" first/s);
    expect((await load(['id,leadId', '1,1'], '', 'teams')).err).toContain('--with staff=FILE');
    await load(['id,leadId', '1,1'], ' --ignore-columns leadId', 'teams');
    await load(['id,teamId', '1,1'], '', 'staff');
    expect((await load(['id,leadId', '1,1'], ' --on-duplicate replace', 'teams')).code).toBe(0);
    expect((await load(awards, '', 'awards')).err).toMatch(/Line 2: .*Import table "staff" first/s);
  });

  describe('of a table that requires another, which requires it', () => {
    const teams = ['id,leadId', ...range(300).map((id) => `${id},${2 * id}`)];
    const staff = ['id,teamId', ...range(600).map((id) => `${id},${Math.ceil(id / 2)}`)];
    const loadBoth = (lines: readonly string[], flags = '') => {
      writeFileSync(path('staff.csv'), lines.join('\n'));
      return load(teams, ` --with staff=staff.csv${flags}`, 'teams');
    };
    const linesOf = async (name: string) => (await rowsOf(source, name, ['*'])).map((row) => Object.values(row).join());

    beforeEach(() =>
      exec(
        source,
        table('teams', { leadId: 'int' }),
        table('staff', { teamId: 'int' }, { references: { team: to('teams', 'teamId') } }),
        { type: 'AlterTable', table: 'teams', addReferences: { lead: to('staff', 'leadId') } },
      ),
    );

    it('is imported with the other file, as the error advises', async () => {
      expect((await load(teams, '', 'teams')).err).toContain('import them together: add --with staff=FILE');
      expect((await loadBoth(staff, ' --dry-run')).err).toContain('600 rows can be read');
      expect(await linesOf('staff')).toEqual([]);
      const { out } = await loadBoth(staff, ' --json');
      expect(JSON.parse(out)).toMatchObject({ imported: 300, with: [{ table: 'staff', imported: 600 }] });
      expect([await linesOf('teams'), await linesOf('staff')]).toEqual([teams.slice(1), staff.slice(1)]);
      expect((await load(['id,leadId', '301,601'], '', 'teams')).err).toContain('add --with staff=FILE');
    });

    it('is checked with it before the first write, and resumes with it', async () => {
      expect((await loadBoth([...staff, '601,x'])).err).toContain('Line 602');
      expect(await linesOf('teams')).toEqual([]);
      expect((await loadBoth(staff.slice(0, -1))).err).toMatch(/Line 301 of in.csv: .*the end of staff.csv/s);
      expect((await loadBoth(staff, ' --resume')).code).toBe(0);
      expect([await linesOf('teams'), await linesOf('staff')]).toEqual([teams.slice(1), staff.slice(1)]);
      expect(readdirSync(directory).sort()).toEqual(['in.csv', 'staff.csv']);
    });
  });

  it('says what it stores for a missing value that cannot be null', async () => {
    await exec(source, table('t', { n: { type: 'int', default: 7 }, s: 'text', other: 'int?' }));
    const { err } = await load(['id,n,s', '1,1,', '2,,'], ' --on-duplicate replace');
    expect(err).toMatch(
      /"n" .*its default for 1 missing value, as on line 3.*"s" .*empty text for 2 .*replaced row.*other/s,
    );
  });

  it('gets generated uuid keys that a resume recognizes', async () => {
    await exec(
      source,
      table('t', { id: { type: 'uuid', generated: 'uuid' }, n: 'int' }, { checks: { c: { n: { gt: 0 } } } }),
    );
    expect((await load(['n', '1', '1', '0'])).err).toContain('Line 4');
    expect((await load(['n', '1', '1', '2'], ' --resume')).code).toBe(0);
    expect(await rowsOf(source, 't')).toHaveLength(3);
    expect((await load(['n', '3'])).err).toContain('--append');
    expect((await load(['n', '3'], ' --append')).code).toBe(0);
  });

  it('infers the new types, says how to ask for decimal, and exports it as a number', async () => {
    const lines = ['id,price,exact', '0199f1c2-7b3e-7a41-9c55-3f0d2e8b6a17,0.99,-12345678901234567.89'];
    const { out, err } = await load(lines, ' --create');
    expect(out).toMatch(/id +uuid.*price +float.*exact +decimal/s);
    expect(err).toContain('--types price=decimal');
    expect((await cli(`export t --tenant ${source} --format csv`)).out).toBe(`${lines.join('\n')}\n`);
  });
});
