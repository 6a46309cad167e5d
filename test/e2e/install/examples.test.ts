import { join } from 'node:path';
import type { Database } from '@kimberlite/client';
import { build } from 'esbuild';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { repository } from '../../support/files.ts';
import { projectWithExamples } from './installed.ts';

// Runs the examples that ship in the package, on a cluster that its CLI formats and runs.

const project = projectWithExamples();
const examples = join(project.path, 'examples');
let cluster: TestCluster;
let db: Database;

beforeAll(async () => {
  cluster = await startCluster({
    bin: join(project.path, 'node_modules/.bin/kimberlite'),
    settings: { logLevel: 'warn' },
  });
  db = await cluster.connect();
}, 240_000);
// Replaces the node that the previous test killed.
beforeEach(async () => {
  cluster.startAll();
  await cluster.converged();
}, 90_000);
afterAll(() => cluster?.destroy());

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

test('the examples compile', async () => {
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
