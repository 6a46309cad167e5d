import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { Database } from '@kimberlite/client';
import { describe, expect, it, vi } from 'vitest';
import { useCluster } from './cluster-fixture.ts';

const { cli, exec, createTable, importFile, rows, path, server } = useCluster();

const numbered = (count: number, row: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => row(i + 1)).join('\n');

it('--dry-run writes nothing, and --create makes the tenant, the table and later columns', async () => {
  const file = 'Stock\n\nID;Größe;Post Code\n1;1,75;01067\n';
  const checked = await importFile(file, '--create', '--dry-run');
  expect(checked.out).toMatch(/Groesse +float\? +Größe/);
  expect([server().requests, existsSync(path('in.txt.progress'))]).toEqual([0, false]);
  expect((await importFile(file)).err).toContain('Pass --create');
  expect(JSON.parse((await importFile(file, '--create', '--json')).out)).toMatchObject({
    imported: 1,
    primaryKey: ['ID'],
  });
  expect((await importFile('id,GRÖSSE,note\n2,2,x')).err).toContain('--ignore-columns note');
  expect((await importFile('id,GRÖSSE,note\n2,2,x', '--create')).code).toBe(0);
  expect(await rows()).toEqual([
    { ID: 1, Groesse: 1.75, Post_Code: '01067', note: null },
    { ID: 2, Groesse: 2, Post_Code: null, note: 'x' },
  ]);
});

it("checks the whole file against the table's types before it writes", async () => {
  await createTable({ id: 'int', n: 'int', ward: { type: 'int', default: 7 } });
  const file = (last: string): string => `id,n,ward\n${numbered(3_000, (i) => `${i},1,`)}\n0,${last},2`;
  for (const wrong of ['x', '1.5', '']) {
    const { out } = await importFile(file(wrong), '--json');
    expect(JSON.parse(out)).toMatchObject({ error: { code: 'InvalidValue', line: 3_002, column: 'n' } });
  }
  expect((await importFile('id\n1')).err).toContain('no column "n"');
  expect((await importFile('id,n\n1,1', '--primary-key', 'n')).err).toContain('has the primary key id');
  expect(await rows()).toEqual([]);
  await importFile('id,n,ward\n1,1,');
  expect(await rows()).toEqual([{ id: 1, n: 1, ward: 7 }]);
});

it('reports each value that an existing column rounds', async () => {
  await createTable({ id: 'int', f: 'float', t: 'timestamp' });
  const { err } = await importFile('id,f,t\n1,1.123456789012345678,2024-01-01T00:00:00.0000019Z');
  expect(err).toMatch(/"f" rounds 1 value .* on line 2.*"t" rounds 1 value/s);
  expect(await rows()).toEqual([{ id: 1, f: 1.1234567890123457, t: Date.parse('2024-01-01') * 1000 + 1 }]);
});

it('reads a file into the table that it created as it did the first time', async () => {
  const file =
    '{"_id":{"$oid":"0a"},"at":"2024-01-01 00:00:00","j":[0.12345678901234567891],"v":1.10}\n{"_id":{"$oid":"0b"},"v":1.1}';
  await importFile(file, '--create');
  expect((await importFile(file, '--create', '--resume')).err).toContain('2 already existed');
});

it('overwrites a row only when asked to', async () => {
  await importFile('id,v\n1,old', '--create');
  const file = 'id,v\n2,new\n1,new';
  expect((await importFile(file)).err).toMatch(/Line 3: .*id=1.*--on-duplicate/s);
  expect((await importFile(file, '--resume')).err).toContain('Line 3');
  expect((await importFile(file, '--on-duplicate', 'skip')).err).toContain('2 already existed');
  expect((await rows())[0]).toEqual({ id: 1, v: 'old' });
  await importFile(file, '--on-duplicate', 'replace');
  expect((await rows())[0]).toEqual({ id: 1, v: 'new' });
});

it('adds rows without a key a second time only with --append, also from stdin', async () => {
  const argv = ['import', '-', '--tenant', '1', '--table', 't', '--create'];
  await cli(argv, { stdin: 'v\na' });
  expect((await cli(argv, { stdin: 'v\nb' })).err).toContain('--append');
  await cli([...argv, '--append'], { stdin: 'v\nb' });
  expect(await rows()).toEqual([
    { id: 1, v: 'a' },
    { id: 2, v: 'b' },
  ]);
});

describe('--resume', () => {
  const count = 2_400;
  const file = `v\n${numbered(count, (i) => `row ${i}`)}`;
  const stored = (from = 0) => Array.from({ length: count }, (_, i) => ({ id: from + i + 1, v: `row ${i + 1}` }));

  async function fillQuota(...flags: string[]): Promise<void> {
    await exec({ type: 'SetQuota', quotaRows: 1_300 });
    expect((await importFile(file, ...flags)).err).toContain('--resume');
    await exec({ type: 'SetQuota', quotaRows: null });
  }

  it('stores each appended row once, and notices a changed file', async () => {
    await importFile('v\nfirst', '--create');
    await fillQuota('--append');
    expect((await importFile(file, '--append')).err).toContain('Finish it with --resume');
    expect((await importFile(file.replace('row 9\n', 'other\n'), '--append', '--resume')).err).toContain('differ');
    expect((await importFile(file, '--append', '--resume')).err).toContain('1101 rows imported');
    expect((await rows()).slice(1)).toEqual(stored(1));
    expect(existsSync(path('in.txt.progress'))).toBe(false);
  });

  it('needs no progress file', async () => {
    await createTable({ id: 'int', v: 'text' });
    await fillQuota();
    rmSync(path('in.txt.progress'));
    expect((await importFile(file, '--resume')).err).toContain('1300 already existed');
    expect(await rows()).toEqual(stored());
  });

  it('continues after Ctrl-C', async () => {
    const long = `v\n${numbered(count, (i) => `row ${i}${' '.repeat(60)}`)}`;
    const send = Database.prototype.exec;
    const spy = vi.spyOn(Database.prototype, 'exec').mockImplementation(function (this: Database, ...given) {
      if (Array.isArray(given[0])) process.emit('SIGINT');
      return send.apply(this, given);
    });
    expect((await importFile(long, '--create')).err).toMatch(/Stopped.*--resume/s);
    spy.mockRestore();
    expect((await importFile(long, '--create')).err).toContain('was interrupted');
    expect((await importFile(long, '--create', '--resume')).code).toBe(0);
    expect(await rows()).toEqual(stored());
  });
});

it('waits for a rate quota, and keeps the last row of a key', async () => {
  await createTable({ id: 'int', v: 'text' });
  await exec({ type: 'SetQuota', quotaCommandsPerSecond: 3 });
  // The server's clock advances by a millisecond for each op. Each request now finds a new second.
  const clock = setInterval(() => (server().op += 1_000), 1);
  const ran = await importFile('id,v\n1,a\n2,a\n3,a\n4,a\n4,b', '--on-duplicate', 'replace');
  clearInterval(clock);
  expect([ran.code, (await rows()).at(-1)]).toEqual([0, { id: 4, v: 'b' }]);
});

describe('a file of commands', () => {
  const upsert = (id: number, born: string) => ({
    type: 'Upsert',
    tenantId: 1,
    table: 't',
    row: { id, born, v: born },
  });
  const importText = (text: string | Uint8Array, ...flags: string[]) => {
    writeFileSync(path('in.json'), text);
    return cli(['import', 'in.json', ...flags]);
  };

  it.each(['id,v\n1,a', '{"id":1,"type":"cat"}', '[{"id":1}]'])('%j asks for --table', async (text) => {
    expect(await importText(text)).toMatchObject({ code: 1, err: expect.stringContaining('--table') });
    expect(existsSync(path('in.json.progress'))).toBe(false);
  });

  it('does not ask for --table when a command is misspelt', async () => {
    expect((await importText('{"type":"upsert","tenantId":1}')).err).not.toContain('--table');
  });

  it('is refused if it is compressed', async () => {
    expect((await importText(gzipSync('{}'))).err).toContain('compressed with gzip');
  });

  it('reports times that it rounds, and needs a zone for midnight', async () => {
    await createTable({ id: 'int', born: 'timestamp', v: 'text' });
    const errorOf = async (born: string) => (await importText(JSON.stringify(upsert(1, born)))).err;
    expect(await errorOf('2024-01-01T10:00:00.1234567Z')).toContain('Rounded 1 time to microseconds');
    expect(await errorOf('2024-01-01 00:00:00')).toContain('--timezone');
  });

  it('is refused at a number that would be rounded, also if it is indented', async () => {
    await createTable({ id: 'int', v: 'json' });
    const command = '"type":"Upsert","tenantId":1,"table":"t","row":{"id":1,"v":[1.123456789012345678]}';
    for (const text of [`{${command}}`, `[\n{\n${command}\n}\n]`]) {
      expect((await importText(text)).err).toContain('1.123456789012345678');
    }
    expect(await rows()).toEqual([]);
  });

  it('is not run by --dry-run', async () => {
    expect((await importText('{"type":"Checkpoint"}', '--dry-run')).code).toBe(2);
  });

  it('may be indented, in UTF-16, or lines for exec', async () => {
    await createTable({ id: 'int', born: 'timestamp', v: 'text' });
    const indented = (last: string) => JSON.stringify([upsert(1, '2024-01-01'), upsert(2, last)], null, 1);
    expect((await importText(indented('never'))).err).toContain('Line 12');
    expect((await importText(Buffer.from(`\ufeff${indented('2024-01-02')}`, 'utf16le'), '--resume')).code).toBe(0);
    const stdin = [3, 4].map((id) => JSON.stringify(upsert(id, '2024-01-01'))).join('\n');
    expect((await cli(['exec', '-'], { stdin })).code).toBe(0);
    expect(await rows()).toHaveLength(4);
  });

  it('is reported in commands, and in lines with --json', async () => {
    await createTable({ id: 'int', born: 'timestamp', v: 'text' });
    const two = [upsert(1, '2024-01-01'), upsert(2, '2024-01-01')];
    const indented = JSON.stringify(two, null, 1);
    for (const text of [indented, JSON.stringify(two), two.map((each) => JSON.stringify(each)).join('\n\n')]) {
      expect((await importText(text)).err).toBe('2 commands imported\n');
    }
    expect((await importText(JSON.stringify(two[0]))).err).toBe('1 command imported\n');
    expect(JSON.parse((await importText(indented, '--json')).out)).toEqual({ ok: true, lines: 22, alreadyThere: 0 });
    const file = (born: string) => `${JSON.stringify(two)}\n\n${JSON.stringify(upsert(3, born))}`;
    await importText(file('never'));
    expect((await importText(file('2024-01-01'), '--resume')).err).toBe('3 commands imported\n');
  });

  it('may spell timestamps in other ways, but not leave out their zone', async () => {
    await createTable({ id: 'int', born: 'timestamp', v: 'text' });
    const texts = ['2024-01-01 10:00:00+00', '2024-01-01T11:00:00'];
    const file = texts.map((text, id) => JSON.stringify({ ...upsert(id, text), type: 'Insert' })).join('\n');
    expect((await importText(file)).err).toMatch(/Line 2, column "born".*no time zone.*--timezone/s);
    expect((await importText(file, '--resume', '--timezone', 'Europe/Berlin')).code).toBe(0);
    expect(await rows()).toEqual(texts.map((v, id) => ({ id, born: Date.parse('2024-01-01T10:00Z') * 1000, v })));
  });
});
