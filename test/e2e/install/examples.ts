import { cpSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Database } from '@kimberlite/client';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { linkLibraries } from '../../support/example-libraries.ts';
import { repository } from '../../support/files.ts';
import { testAuction } from './auction.ts';
import type { Project } from './project.ts';
import { testShop } from './shop.ts';

/** Defines tests of the examples that ship in the package installed in `project`, on a cluster run by its CLI. */
export function testExamples(project: Project): void {
  const examples = join(project.path, 'examples');
  const files = new Map<string, { readonly type: string; readonly text: string }>();
  const site = createServer((request, response) => {
    const file = files.get(request.url ?? '');
    response.writeHead(file ? 200 : 404, { 'content-type': file?.type ?? 'text/plain' }).end(file?.text);
  });
  let origin: string;
  let cluster: TestCluster;
  let db: Database;

  beforeAll(async () => {
    cpSync(join(project.path, 'node_modules/kimberlite/docs/examples'), examples, { recursive: true });
    linkLibraries(examples);
    await new Promise<void>((resolve) => site.listen(0, '127.0.0.1', resolve));
    origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
    cluster = await startCluster({
      bin: join(project.path, 'node_modules/.bin/kimberlite'),
      settings: { allowedOrigins: [origin], logLevel: 'warn' },
    });
    db = await cluster.connect();
  }, 240_000);
  // Replaces the node that the previous test killed.
  beforeEach(async () => {
    cluster.startAll();
    await cluster.converged();
  }, 90_000);
  afterAll(async () => {
    await cluster?.destroy();
    site.close();
  });

  /** Runs an example against the primary, which is killed at the 100th line of output. Returns all lines. */
  async function runThroughKill(name: string): Promise<string[]> {
    const primary = await cluster.primary();
    // The example's own process sends the signal, so calls are in flight however slowly this one is scheduled.
    project.write(
      'examples/kill.js',
      `const { log } = console;
       let lines = 0;
       console.log = (line) => {
         if (++lines === 100) process.kill(${cluster.pid(primary)}, 'SIGKILL');
         log(line);
       };`,
    );
    await build({ entryPoints: [join(examples, `${name}.ts`)], outdir: examples });
    const args = ['--import', './examples/kill.js', `examples/${name}.js`, String(cluster.endpoints[primary])];
    const program = project.start(process.execPath, ...args);
    expect({ code: (await program.ended).code, errors: program.err }).toEqual({ code: 0, errors: '' });
    expect(await cluster.primary()).not.toBe(primary);
    return program.out.trimEnd().split('\n');
  }

  test('compile', async () => {
    const compiler = join(repository, 'node_modules/typescript/bin/tsc');
    expect(await project.run(process.execPath, compiler, '-p', examples)).toBe('');
  });

  test('the job queue runs each job once through a primary kill', async () => {
    const lines = await runThroughKill('job-queue');
    expect(lines.pop()).toBe('the queue is empty');
    const expected = Array.from({ length: 300 }, (_, i) => `sent to user${i}@example.com on attempt 1`);
    expect(lines.sort()).toEqual(expected.sort());
    expect((await db.tenant(101).table('jobs').query()).rows).toEqual([]);
  });

  test('the ledger books each transfer once and without overdraft through a primary kill', async () => {
    const lines = await runThroughKill('ledger');
    expect(lines.pop()).toBe('the accounts hold 5000 cents');
    expect(lines).toHaveLength(500);
    expect(lines).toContain('insufficient funds');
    const bank = db.tenant(102);
    const transfers = await bank.table<Record<'id' | 'from' | 'to' | 'cents', number>>('transfers').query();
    const reported = lines.filter((line) => line !== 'insufficient funds');
    expect(transfers.rows.map(({ id }) => `transfer ${id}`).sort()).toEqual(reported.sort());

    const balances = [0, 1, 2, 3, 4].map((id) => ({ id, cents: 1_000 }));
    for (const { from, to, cents } of transfers.rows) {
      for (const account of balances) account.cents += account.id === from ? -cents : account.id === to ? cents : 0;
      expect(balances.filter((account) => account.cents < 0)).toEqual([]);
    }
    expect((await bank.table('accounts').query()).rows).toEqual(balances);
  });

  test('the todo list stays current in two tabs through a primary kill', async ({ skip }) => {
    requireBrowser({ skip });
    const primary = await cluster.primary();
    // Not minified, so React's development build runs StrictMode's checks.
    const entryPoints = [join(examples, 'todo-list/app.tsx')];
    const { outputFiles } = await build({ entryPoints, bundle: true, format: 'esm', write: false });
    const script = outputFiles.map(({ text }) => text).join('');
    const endpoint = JSON.stringify(cluster.endpoints[primary]);
    files.set('/app.js', { type: 'text/javascript', text: script.replace('["ws://127.0.0.1:7001"]', `[${endpoint}]`) });
    expect(files.get('/app.js')?.text).toContain(endpoint);
    files.set('/', { type: 'text/html', text: readFileSync(join(examples, 'todo-list/index.html'), 'utf8') });
    const browser = new Browser();
    onTestFinished(() => browser.stop());
    await browser.start();
    // Both tabs migrate at once.
    const tabs = await Promise.all([browser.visit(`${origin}/`, 'form'), browser.visit(`${origin}/`, 'form')]);
    const [{ page: first }, { page: second }] = tabs;
    const bothShow = async (...expected: string[]): Promise<void> => {
      for (const { page } of tabs) await expect.poll(() => todosOn(page), { timeout: 30_000 }).toEqual(expected);
    };

    const markup = '<img src=x onerror="alert(1)"> <b>bold</b>';
    await addTodo(first, 'Buy milk');
    await bothShow('[ ] Buy milk');
    await addTodo(second, markup);
    await bothShow(`[ ] ${markup}`, '[ ] Buy milk');

    await cluster.signal(primary, 'SIGKILL');
    await addTodo(first, 'Replace the node');
    await second.getByRole('checkbox', { name: 'Buy milk' }).click();
    await bothShow('[ ] Replace the node', `[ ] ${markup}`, '[x] Buy milk');
    await first.getByRole('button', { name: 'Delete Replace the node' }).click();
    await bothShow(`[ ] ${markup}`, '[x] Buy milk');

    await db.tenant(103).dropTable('todos');
    expect(await first.getByRole('alert').textContent()).toContain('no table "todos"');
    const isExpected = (line: string): boolean => /WebSocket connection to .* failed|^request: .*\/app\.js$/.test(line);
    expect(tabs.flatMap(({ complaints }) => complaints).filter((line) => !isExpected(line))).toEqual([]);
  });

  testShop(project, { origin: () => origin, files });
  testAuction(project, { origin: () => origin, files });
}

async function addTodo(page: Page, title: string): Promise<void> {
  await page.getByLabel('New todo').fill(title);
  await page.getByRole('button', { name: 'Add', exact: true }).click();
}

const todosOn = (page: Page): Promise<string[]> =>
  page.$$eval('li label', (labels) =>
    labels.map((label) => `[${label.querySelector('input')?.checked ? 'x' : ' '}] ${label.textContent}`),
  );
