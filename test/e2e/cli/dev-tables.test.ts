import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { cronInMonths } from '../../support/calendar.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { cli } from '../../support/cli.ts';
import { startDev } from '../../support/dev.ts';
import { directoryForTest } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';

const moduleWith = (columns: string, more = ''): string => `
  import { action, defineCrons, defineFunctions, defineTable, mutation, query, z } from 'kimberlite/functions';
  const notes = defineTable('notes', { columns: { id: 'int', ${columns} }, primaryKey: ['id'] });
  export const tables = [notes];
  const app = defineFunctions({
    add: mutation(z.any(), ({ tx }, row) => {
      console.log('adding', row.text);
      tx.table(notes).insert(row);
    }),
    signIn: action(z.any(), ({ signToken }) => signToken({ subject: 'ada' }), { public: true }),
    all: query(z.any(), ({ tx }) => tx.table(notes).query().rows),
  });
  export default app;
  ${more}`;

function createProject() {
  const cwd = directoryForTest();
  const save = (text: string, file = 'app.ts') => writeFileSync(join(cwd, file), text);
  save(moduleWith(`text: 'text'`));
  const start = async (...flags: string[]) => {
    const all = ['--nodes', '1', '--functions', join(cwd, 'app.ts'), ...flags];
    const dev = await startDev(join(cwd, '.kimberlite'), await freeBasePort(1), all);
    cleanUp(dev.stop);
    return dev.process;
  };
  return { save, start, run: (...args: string[]) => cli(args, { cwd, timeoutMs: 60_000 }) };
}

test('dev --tenant keeps the tables current, and shows what handlers log', async () => {
  const { save, start, run } = createProject();
  const dev = await start('--tenant', '7', '--secure');
  const printed = (text: string) => until(`dev prints "${text}"`, () => dev.err.includes(text));
  const reload = async (text: string) => {
    const from = dev.err.length;
    save(text);
    await until('dev reloads', () => /Reloaded the|Keeping the previous/.test(dev.err.slice(from)));
    return dev.err.slice(from);
  };
  const text = 'tea\u001b[2J';
  expect(await run('call', 'add', JSON.stringify({ id: 1, text }), '--tenant', '7')).toMatchObject({ code: 0 });
  await printed('node 0 adding tea\\u001b[2J\n');
  expect(dev.err).not.toContain('is up: clients');

  const asVisitor = ['--endpoints', /wss:\S+/.exec(dev.out)[0], '--ca', '.kimberlite/ca.pem', '--tenant', '7'];
  expect(await run('call', 'signIn', ...asVisitor)).toMatchObject({ code: 0, out: expect.stringMatching(/^"eyJ/) });

  expect(await reload('export const =')).not.toContain('not up to date');
  expect(await reload(moduleWith(`body: 'text'`))).toMatch(/not up to date.*notes\.text.*--fresh/s);
  const steps = `export const migration = { steps: [{ name: 'a', table: notes, rename: { text: 'body' } }] };`;
  expect(await reload(moduleWith(`body: 'text', stars: 'int?'`, steps))).toMatch(/add column notes\.stars.*Reloaded/s);
  expect(JSON.parse((await run('call', 'all', '--tenant', '7')).out)).toEqual([{ id: 1, body: text, stars: null }]);

  const crons = `export const crons = defineCrons(app, { yearly: { cron: '${cronInMonths(6)}', mutation: 'add' } });`;
  save(moduleWith(`body: 'text', stars: 'int?'`, steps + crons), 'next.ts');
  expect(await run('migrate', 'next.ts', '--tenant', '7')).toMatchObject({ out: 'add cron job yearly\n' });
  const changed = moduleWith(`body: 'text', stars: 'int?'`, steps + crons.replace('0 0 1', '0 0 2'));
  expect(await reload(changed)).toMatch(/change cron job yearly.*Reloaded/s);

  const grant = ['--key', '.kimberlite/signing-key.pem', '--role', 'admin', '--tenant', '7'];
  save((await run('token', 'create', ...grant)).out, 'tenant.token');
  const again = await run('migrate', 'app.ts', '--token-file', 'tenant.token');
  expect(again).toEqual({ code: 0, out: '', err: 'Tenant 7 is up to date.\n' });
});

test('dev creates no tenant by default, and migrate does', async () => {
  const { save, start, run } = createProject();
  expect((await start()).out).toContain('Add --tenant 1');
  expect(await run('migrate', 'app.ts', '--dry-run')).toMatchObject({ out: 'create tenant 1 and all its tables\n' });
  const { changes } = JSON.parse((await run('migrate', 'app.ts', '--json')).out);
  expect(changes).toEqual(['create tenant 1', expect.stringContaining('create table notes')]);
  save(moduleWith(''), 'next.ts');
  const refused = await run('migrate', 'next.ts', '--dry-run');
  expect(refused).toMatchObject({ code: 1, out: expect.stringMatching(/^refused: .*notes\.text/) });
});

test.each([
  [moduleWith('').replace('export const tables', 'const tables'), 'does not export its tables'],
  [moduleWith('', 'export const migration = { step: [] };'), '`migration` is invalid'],
])('dev --tenant refuses a module with wrong exports (%#)', async (text, message) => {
  const { save, run } = createProject();
  save(text);
  const result = await run('dev', '--functions', 'app.ts', '--tenant', '1', '--base-port', `${await freeBasePort()}`);
  expect(result).toMatchObject({ code: 1, err: expect.stringContaining(message) });
});
