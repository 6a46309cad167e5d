import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { OneNodeServer } from '../../client/test/one-node-server.ts';
import { type Ran, run } from './harness.ts';

let server: OneNodeServer;
let directory: string;
beforeEach(async () => {
  server = await OneNodeServer.start(await freePort());
  directory = mkdtempSync(join(tmpdir(), 'kimberlite-lines-'));
});
afterEach(async () => {
  await server.stop();
  rmSync(directory, { recursive: true, force: true });
});

const on = (...argv: string[]): Promise<Ran> => run([...argv, '--endpoints', server.endpoint], { directory });
const exec = (command: object): Promise<Ran> => on('exec', JSON.stringify(command), '--json');
const inFile = (name: string): string => readFileSync(join(directory, name), 'utf8');
const hash = (): string => JSON.stringify([server.state.tables.size, server.state.indexes.size, server.state.digest]);

async function fill(rows: number): Promise<void> {
  const json = { more: { type: 'json?', default: { a: [1] } }, note: { type: 'json?', default: '[none]' } };
  const values = { columns: { id: 'int', raw: 'bytes?', ...json } };
  await exec({ type: 'CreateTenant', tenantId: 1, name: 'clinic', quotaBytes: 10_000_000 });
  await exec({ type: 'CreateTable', tenantId: 1, table: 'values', ...values, primaryKey: ['id'] });
  await exec({ type: 'CreateIndex', tenantId: 1, table: 'values', index: 'byRaw', columns: ['raw'] });
  const aggregates = { rows: 'count', highest: { max: 'id' } };
  await exec({
    type: 'CreateProjection',
    tenantId: 1,
    projection: 'perRaw',
    table: 'values',
    groupBy: ['raw'],
    aggregates,
  });
  const lines = Array.from({ length: rows }, (_, i) => ({
    type: 'Insert',
    tenantId: 1,
    table: 'values',
    row: { id: i === 0 ? '-9007199254740993' : i, raw: i % 3 === 0 ? null : 'AAEC/w==', more: { i } },
  }));
  // One row expires, long after the test.
  Object.assign(lines[1] ?? {}, { expiresAt: 8e15 });
  writeFileSync(join(directory, 'rows.jsonl'), lines.map((each) => JSON.stringify(each)).join('\n'));
  expect((await on('import', 'rows.jsonl')).code).toBe(0);
}

/** Presses Ctrl-C, or sends TERM, as soon as the command listens for it. */
async function interrupted(ran: Promise<Ran>, signal: 'SIGINT' | 'SIGTERM' = 'SIGINT'): Promise<Ran> {
  const before = process.listenerCount(signal);
  const poll = setInterval(() => process.listenerCount(signal) > before && process.emit(signal), 1);
  try {
    return await ran;
  } finally {
    clearInterval(poll);
  }
}

it('describe lists indexes and projections, and query prints its plan', async () => {
  await fill(3);
  const { out } = await on('describe', 'values');
  expect(out).toContain('byRaw');
  expect(out).toContain('perRaw');
  expect((await on('describe', 'perRaw')).err).toContain('a projection of the table "values"');
  const query = { tenantId: 1, table: 'values', where: { raw: null }, explain: true };
  expect((await on('query', JSON.stringify(query))).err).toContain('Found by the index byRaw: 1 examined');
});

it('a REPL script runs to its end or to exit, and exits with 1 after a failure', async () => {
  await fill(1);
  const script = (stdin: string | Uint8Array): Promise<Ran> =>
    run(['repl', '--tenant', '1', '--endpoints', server.endpoint], { directory, stdin });
  expect((await script('insert values {"id":7}\r\nget values {"id":7}\nexit\nnonsense')).code).toBe(0);
  expect((await script('nonsense\ninsert values {"id":8}')).code).toBe(1);
  const { out } = await on(
    'query',
    '{"tenantId":1,"table":"values","select":["id"],"where":{"id":{"gt":0}}}',
    '--json',
  );
  expect(JSON.parse(out)).toMatchObject({ rows: [{ id: 7 }, { id: 8 }] });
  expect((await script(Buffer.from('find values {"raw":"ö"}', 'latin1'))).err).toContain('not UTF-8');
});

it('a REPL script with --json prints one document per statement, including failures', async () => {
  await fill(1);
  const stdin = 'insert values {"id":7}\nget values {"id":7}\nnonsense\ninsert values {"id":7}\nhelp\n';
  const ran = await run(['repl', '--tenant', '1', '--json', '--endpoints', server.endpoint], { directory, stdin });
  expect(ran.code).toBe(1);
  const documents = ran.out.trim().split('\n');
  expect(documents.map((text) => JSON.parse(text) as unknown)).toMatchObject([
    [{ ok: true }],
    { rows: [{ id: 7 }] },
    { ok: false, error: { code: 'NotUnderstood' } },
    [{ ok: false, error: { code: 'DuplicateKey' } }],
  ]);
});

it('import reports an index that failed to build, also with --resume', async () => {
  const at = { tenantId: 1, table: 't' };
  const lines = [
    { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
    { type: 'CreateTable', ...at, columns: { id: 'int', slot: 'int' }, primaryKey: ['id'] },
    // More than an index takes at once, and the last two have one slot.
    ...Array.from({ length: 1_200 }, (_, id) => ({ type: 'Insert', ...at, row: { id, slot: Math.min(id, 1_198) } })),
    { type: 'CreateIndex', ...at, index: 'by_slot', columns: ['slot'], unique: true },
  ];
  writeFileSync(join(directory, 'slots.jsonl'), lines.map((each) => JSON.stringify(each)).join('\n'));
  for (const more of [[], ['--resume']]) {
    const ran = await on('import', 'slots.jsonl', ...more);
    expect(ran.code).toBe(1);
    expect(ran.err).toMatch(/All lines were imported, but the index "by_slot" failed to build/);
  }
});

it('bench deletes its tenant after SIGTERM', async () => {
  const ran = interrupted(on('bench', '--seconds', '600', '--clients', '1'), 'SIGTERM');
  expect((await ran).err).toContain('Stopped before the measurement began');
  const { out } = await on('query', '{"tenantId":0,"table":"$tenants"}', '--json');
  expect(JSON.parse(out)).toMatchObject({ rows: [] });
});

it('an unwritable --out is reported with its system code and no stack', async () => {
  const { code, out, err } = await on('export', '--out', 'nowhere/all.jsonl', '--json');
  expect(code).toBe(1);
  expect(JSON.parse(out)).toMatchObject({ ok: false, error: { code: 'ENOENT' } });
  expect(err).not.toContain('    at ');
});

describe('export and import', () => {
  it('copy the schema and all rows to another cluster', async () => {
    await fill(2_500);
    const { code, out } = await on('export', '--out', 'all.jsonl', '--json');
    expect(code).toBe(0);
    expect(JSON.parse(out)).toMatchObject({ ok: true, rows: 2_500, tables: 1 });
    const schema = await on('describe', 'values', '--json');
    const rows = await on('query', '{"tenantId":1,"table":"values","limit":2500}', '--json');

    await server.stop();
    server = await OneNodeServer.start(await freePort());
    const imported = await on('import', 'all.jsonl', '--json');
    expect(JSON.parse(imported.out)).toEqual({ ok: true, lines: 2_505, alreadyThere: 0 });
    const parts = (ran: Ran): unknown => {
      const { position: _p, timestamp: _t, ...document } = JSON.parse(ran.out) as Record<string, unknown>;
      return JSON.parse(JSON.stringify(document), (name, value: unknown) => (name === 'created' ? 0 : value));
    };
    expect(parts(await on('describe', 'values', '--json'))).toEqual(parts(schema));
    expect(parts(await on('query', '{"tenantId":1,"table":"values","limit":2500}', '--json'))).toEqual(parts(rows));
    const expiring = await on(
      'query',
      '{"tenantId":1,"table":"values","where":{"id":1},"select":["$expiresAt"]}',
      '--json',
    );
    expect(parts(expiring)).toMatchObject({ rows: [{ $expiresAt: 8e15 }] });
    const perRaw = parts(await on('query', '{"tenantId":1,"table":"perRaw"}', '--json'));
    expect(perRaw).toMatchObject({ rows: [{ raw: null }, { raw: 'AAEC/w==', rows: 1_666, highest: 2_498 }] });

    const again = await on('import', 'all.jsonl');
    expect(again.err).toContain('2505 commands imported; 5 already existed');
  });

  it('copy quotas and retention, also for a tenant that exceeds its quotas', async () => {
    await fill(3);
    await exec({ type: 'CreateTenant', tenantId: 2, name: 'empty', quotaTables: 5 });
    await exec({ type: 'SetRetention', tenantId: 1, retainSeconds: 60 });
    await exec({ type: 'SetQuota', tenantId: 1, quotaRows: 1, quotaCommandsPerSecond: 1 });
    const tenants = async (): Promise<unknown> => {
      const select = [
        'tenantId',
        'rows',
        'quotaBytes',
        'quotaRows',
        'quotaTables',
        'quotaCommandsPerSecond',
        'retainSeconds',
      ];
      const { out } = await on('query', JSON.stringify({ tenantId: 0, table: '$tenants', select }), '--json');
      return (JSON.parse(out) as { rows: unknown }).rows;
    };
    const before = await tenants();
    expect((await on('export', '--out', 'all.jsonl')).code).toBe(0);

    await server.stop();
    server = await OneNodeServer.start(await freePort());
    expect(await on('import', 'all.jsonl')).toMatchObject({ code: 0 });
    expect(await tenants()).toEqual(before);
  });

  it('leave the quotas and retention of an existing tenant unchanged', async () => {
    const write = (fifth: object): void => {
      const lines = [
        { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
        { type: 'SetRetention', tenantId: 1, retainSeconds: 60 },
        { type: 'CreateTenant', tenantId: 2, name: 'new' },
        { type: 'SetRetention', tenantId: 2, retainSeconds: 60 },
        fifth,
        { type: 'SetQuota', tenantId: 1, quotaRows: 7 },
        { type: 'SetQuota', tenantId: 2, quotaRows: 7 },
      ];
      writeFileSync(join(directory, 'some.jsonl'), lines.map((each) => JSON.stringify(each)).join('\n'));
    };
    await exec({ type: 'CreateTenant', tenantId: 1, name: 'clinic', quotaRows: 1_000 });
    await exec({ type: 'SetRetention', tenantId: 1, retainSeconds: 3_600 });
    write({ type: 'Nothing' });
    expect((await on('import', 'some.jsonl')).err).toContain('Line 5');
    // The resumed import still knows which tenants existed.
    write({ type: 'CreateTenant', tenantId: 3, name: 'third' });
    expect((await on('import', 'some.jsonl', '--resume')).err).toContain('7 commands imported; 1 already existed');
    const select = ['tenantId', 'quotaRows', 'retainSeconds'];
    const { out } = await on('query', JSON.stringify({ tenantId: 0, table: '$tenants', select }), '--json');
    expect(JSON.parse(out)).toMatchObject({
      rows: [
        { tenantId: 1, quotaRows: 1_000, retainSeconds: 3_600 },
        { tenantId: 2, quotaRows: 7, retainSeconds: 60 },
        { tenantId: 3, quotaRows: null },
      ],
    });
  });

  it('include more indexes and projections than one page holds', async () => {
    const made = Array.from({ length: 1_008 }, (_, i) => ({ tenantId: 1, table: `t${i % 63}`, name: `of${i}` }));
    const commands = [
      { type: 'CreateTenant', tenantId: 1, name: 'clinic' },
      ...made.slice(0, 63).map(({ tenantId, table }) => {
        return { type: 'CreateTable', tenantId, table, columns: { id: 'int' }, primaryKey: ['id'] };
      }),
      ...made.map(({ name, ...of }) => ({ type: 'CreateIndex', ...of, index: name, columns: ['id'] })),
      ...made.map(({ name, ...of }) => {
        return { type: 'CreateProjection', ...of, projection: name, groupBy: [], aggregates: { rows: 'count' } };
      }),
    ];
    writeFileSync(join(directory, 'many.jsonl'), commands.map((each) => JSON.stringify(each)).join('\n'));
    expect(await on('import', 'many.jsonl')).toMatchObject({ code: 0 });
    const { out } = await on('export');
    expect(out.match(/"CreateIndex"/g)).toHaveLength(made.length);
    expect(out.match(/"CreateProjection"/g)).toHaveLength(made.length);
  });

  it('an export waits for a slow reader after each page', async () => {
    await fill(2_500);
    let waits = 0;
    Object.defineProperty(process.stdout, 'writableNeedDrain', { configurable: true, value: true });
    const poll = setInterval(
      () => process.stdout.listenerCount('drain') > 0 && process.stdout.emit('drain') && waits++,
      1,
    );
    try {
      expect((await on('export')).code).toBe(0);
    } finally {
      clearInterval(poll);
      Reflect.deleteProperty(process.stdout, 'writableNeedDrain');
    }
    expect(waits).toBe(3);
  });

  it('an export that fails before its first row leaves no file', async () => {
    await fill(1);
    expect((await on('export', 'value', '--out', 'all.jsonl')).err).toContain('There is no table "value"');
    expect((await on('export', 'values', '--out', 'all.jsonl')).code).toBe(0);
    // For a complete file, neither message may suggest --resume.
    expect((await on('export', '--out', 'all.jsonl')).err).toMatch(/already exists\.\nChoose another file/);
    expect((await on('export', '--out', 'all.jsonl', '--resume')).err).toContain(
      'omit --resume and choose another file',
    );
  });

  it('an export ends when stdout is closed', async () => {
    await fill(2_500);
    const argv = ['export', '--endpoints', server.endpoint];
    const { code, out, err } = await run(argv, { directory, readerLeavesAfter: 10_000 });
    expect(out.match(/"Upsert"/g)).toHaveLength(1_000);
    expect({ code, err }).toEqual({ code: 0, err: '' });
  });

  it('an interrupted export resumes without a gap or a repeated row', async () => {
    await fill(2_500);
    await on('export', '--out', 'whole.jsonl');
    const first = await interrupted(on('export', '--out', 'part.jsonl'));
    expect(first.code).toBe(1);
    expect(first.err).toContain('--resume');
    // A partly written page.
    writeFileSync(join(directory, 'part.jsonl'), `${inFile('part.jsonl')}{"type":"Ups`);
    expect((await on('export', '--out', 'part.jsonl')).err).toMatch(/already exists.*--resume/s);
    expect((await on('export', '--out', 'part.jsonl', '--resume')).code).toBe(0);
    expect(inFile('part.jsonl')).toBe(inFile('whole.jsonl'));
    expect(existsSync(join(directory, 'part.jsonl.progress'))).toBe(false);
  });

  // Both use the same name for their progress file.
  it('an export ignores the progress of an import, and an import refuses an unfinished export', async () => {
    await fill(2_500);
    expect((await on('export', '--out', 'all.jsonl')).code).toBe(0);
    const whole = inFile('all.jsonl');
    writeFileSync(join(directory, 'all.jsonl'), `${whole}{}`);
    expect((await on('import', 'all.jsonl')).err).toContain('continue with --resume');
    expect((await on('export', '--out', 'all.jsonl')).err).toMatch(/already exists\.\nChoose another file/);
    expect((await on('export', '--out', 'all.jsonl', '--resume')).err).toContain('No interrupted export');
    expect(inFile('all.jsonl')).toBe(`${whole}{}`);

    expect((await interrupted(on('export', '--out', 'part.jsonl'))).err).toContain('--resume');
    for (const more of [[], ['--resume']]) {
      const ran = await on('import', 'part.jsonl', ...more);
      expect([ran.code, ran.err]).toEqual([1, expect.stringContaining('an export that was interrupted')]);
    }
    expect((await on('export', '--out', 'part.jsonl', '--resume')).code).toBe(0);
    expect(inFile('part.jsonl')).toBe(whole);
  });

  it('an import stops at a rejected line, and resumes after the applied ones', async () => {
    await fill(1);
    const row = (id: unknown): string =>
      JSON.stringify({ type: 'Insert', tenantId: 1, table: 'values', row: { id, more: null } });
    writeFileSync(join(directory, 'some.jsonl'), [row(1), '', row('two'), row(3)].join('\n'));
    const failed = await on('import', 'some.jsonl', '--json');
    expect(failed.code).toBe(1);
    expect(JSON.parse(failed.out)).toMatchObject({ ok: false, error: { code: 'TypeMismatch', line: 3 } });
    writeFileSync(join(directory, 'some.jsonl'), [row(1), '', row(2), row(4)].join('\n'));
    const before = hash();
    expect((await on('import', 'some.jsonl', '--resume')).err).toContain('3 commands imported');
    expect(hash()).not.toBe(before);
    expect((await on('import', 'some.jsonl', '--resume')).err).toContain('No interrupted import');
    expect((await on('import', 'nowhere.jsonl')).err).toContain('nowhere.jsonl does not exist');
  });

  // Later lines are already in flight when a line is rejected, and a repeated Insert would fail.
  it('a resumed import skips lines that were applied after the rejected one', async () => {
    await fill(1);
    const row = (id: unknown): string =>
      JSON.stringify({ type: 'Insert', tenantId: 1, table: 'values', row: { id, more: null } });
    const write = (...ids: unknown[]): void => writeFileSync(join(directory, 'some.jsonl'), ids.map(row).join('\n'));
    write(1, 'two', 3, 'four', 5, 6);
    expect((await on('import', 'some.jsonl')).err).toContain('Line 2');
    write(1, 2, 3, 'four', 5, 6);
    expect((await on('import', 'some.jsonl', '--resume')).err).toContain('Line 4');
    // Removing the line renumbers the later ones.
    write(1, 2, 3, 5, 6, 7);
    expect((await on('import', 'some.jsonl', '--resume')).err).toContain('6 commands imported');
    const { out } = await on(
      'query',
      '{"tenantId":1,"table":"values","where":{"id":{"gt":0}},"select":["id"]}',
      '--json',
    );
    expect(JSON.parse(out)).toMatchObject({ rows: [1, 2, 3, 5, 6, 7].map((id) => ({ id })) });
  });

  it('an import accepts a byte order mark, CRLF and Unicode line separators, but not Latin-1', async () => {
    await fill(1);
    await exec({ type: 'CreateTable', tenantId: 1, table: 'notes', columns: { text: 'text' }, primaryKey: ['text'] });
    const texts = ['a\u2028b', 'c\u2029\u0085d', 'Köln'];
    const lines = texts.map((text) => JSON.stringify({ type: 'Insert', tenantId: 1, table: 'notes', row: { text } }));
    writeFileSync(join(directory, 'notes.jsonl'), `\ufeff${lines.join('\r\n')}\r\n`);
    expect((await on('import', 'notes.jsonl')).err).toContain('3 commands imported');
    const { out } = await on('query', '{"tenantId":1,"table":"notes"}', '--json');
    expect(JSON.parse(out)).toMatchObject({ rows: texts.toSorted().map((text) => ({ text })) });
    writeFileSync(join(directory, 'latin1.jsonl'), Buffer.from(lines.join('\n'), 'latin1'));
    const refused = await on('import', 'latin1.jsonl', '--json');
    expect(JSON.parse(refused.out)).toMatchObject({ error: { code: 'NotText' } });
  });

  it('an import works without a progress file, and names the line to continue after', async () => {
    await fill(1);
    const row = (id: unknown): string =>
      JSON.stringify({ type: 'Upsert', tenantId: 1, table: 'values', row: { id, more: null } });
    const rows = Array.from({ length: 8_200 }, (_, id) => row(id));
    writeFileSync(join(directory, 'many.jsonl'), rows.join('\n'));
    writeFileSync(join(directory, 'some.jsonl'), [row(1), row('two')].join('\n'));
    // A directory of this name blocks the write even for root.
    for (const name of ['many', 'some']) mkdirSync(join(directory, `${name}.jsonl.progress.new`));
    expect((await on('import', 'many.jsonl')).err).toContain('8200 commands imported');
    const byHand = 'Correct it, and import the lines after line 1.';
    expect((await on('import', 'some.jsonl')).err).toMatch(new RegExp(`Line 2: .*${byHand}`, 's'));
    const stdin = `${row(1)}\n{`;
    const piped = await run(['import', '-', '--endpoints', server.endpoint], { directory, stdin });
    expect(piped.err).toContain(byHand);
  });

  it('an import resumes after Ctrl-C', async () => {
    await fill(1);
    const lines = Array.from({ length: 5_000 }, (_, id) =>
      JSON.stringify({ type: 'Upsert', tenantId: 1, table: 'values', row: { id } }),
    );
    writeFileSync(join(directory, 'many.jsonl'), lines.join('\n'));
    expect((await interrupted(on('import', 'many.jsonl'))).err).toContain('continue with --resume');
    expect((await on('import', 'many.jsonl', '--resume')).code).toBe(0);
    const counted = await on('query', '{"tenantId":1,"table":"$tables"}', '--json');
    expect(JSON.parse(counted.out)).toMatchObject({ rows: [{ rows: 5_001 }] });
  });
});
