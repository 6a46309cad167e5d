import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { installedProject } from './installed.ts';
import { installTarball, packTimeoutMs, tarballs } from './packed.ts';
import { Project } from './project.ts';
import { userTests } from './test-runners/user-tests.ts';

// Runs a user's tests with Jest and Vitest, and an old compiler. It needs the registry.

const project = installedProject();
const runTimeoutMs = 180_000;

beforeAll(async () => {
  const sdkOnly = new Project(join(project.path, '../sdk only'));
  await installTarball(sdkOnly, 'sdk only');
  const tools = [
    'jest@30',
    'jest-environment-jsdom@30',
    'vitest@4',
    'jsdom@26',
    'typescript@5.6',
    'react@19',
    'react-dom@19',
  ];
  const flags = ['--no-audit', '--no-fund', '--prefer-offline'];
  const trust = `NODE_EXTRA_CA_CERTS=${process.env['INSTALL_CA_CERTS']}`;
  await project.run('env', trust, 'npm', 'install', ...flags, join(sdkOnly.path, tarballs['sdk only']), ...tools);
  for (const [syntax, extension] of [
    ['require', 'js'],
    ['import', 'mjs'],
  ] as const) {
    mkdirSync(join(project.path, syntax));
    for (const environment of ['node', 'jsdom'] as const)
      project.write(`${syntax}/${environment}.test.${extension}`, userTests(environment, syntax));
  }
}, packTimeoutMs);

/** Returns the number of tests that passed. The runner must also exit by itself. */
async function passed(...command: readonly string[]): Promise<number> {
  await project.run(process.execPath, ...command, '--testTimeout=30000', '--outputFile=report.json');
  return JSON.parse(readFileSync(join(project.path, 'report.json'), 'utf8')).numPassedTests;
}

const jest = ['node_modules/jest/bin/jest.js', '--runInBand', '--json', '--roots'];
const flag = '--experimental-vm-modules';

test.each([
  ['Jest with its defaults', [...jest, 'require']],
  ['Jest with VM modules', [flag, ...jest, 'require']],
  ['Jest with ES modules', [flag, ...jest, 'import']],
  [
    'Vitest',
    ['node_modules/vitest/vitest.mjs', 'run', '--globals', '--reporter=json', '--maxWorkers=1', '--dir=import'],
  ],
])(
  '%s runs tests with and without jsdom',
  async (_name, command) => expect(await passed(...command)).toBe(6),
  runTimeoutMs,
);

test(
  'Jest gives one copy to import and require',
  async () => {
    mkdirSync(join(project.path, 'mixed'));
    for (const environment of ['node', 'jsdom'])
      project.write(
        `mixed/${environment}.test.mjs`,
        `/** @${'jest'}-environment ${environment} */
       import { createRequire } from 'node:module';
       import { Database } from 'kimberlite/client';
       test('one copy', () => expect(createRequire(import.meta.url)('kimberlite/client').Database).toBe(Database));`,
      );
    expect(await passed(flag, ...jest, 'mixed')).toBe(2);
  },
  runTimeoutMs,
);

test(
  'Jest loads the package that has only the SDK, whose errors match those of the other package',
  async () => {
    mkdirSync(join(project.path, 'sdk'));
    project.write(
      'sdk/sdk.test.js',
      `/** @${'jest'}-environment jsdom */
     const { connect } = require('@kimberlite/client');
     const { KimberliteError } = require('kimberlite/client');
     test('a rejection', async () => {
       const node = await require('kimberlite/testing').startDatabase();
       const db = await connect({ endpoints: [node.endpoint] });
       const error = await db.query({ tenantId: 9, table: 'none' }).catch((error) => error);
       await Promise.all([db.close(), node.close()]);
       expect([error instanceof KimberliteError, error.code]).toEqual([true, 'TenantNotFound']);
       expect(require('@kimberlite/client/react').createHooks().useQuery).toBeInstanceOf(Function);
     });`,
    );
    expect(await passed(...jest, 'sdk')).toBe(1);
  },
  runTimeoutMs,
);

test(
  'bytes are a Uint8Array for a compiler whose Uint8Array takes no argument',
  async () => {
    project.write(
      'bytes.mts',
      `import { defineTable, type RowOf } from 'kimberlite/client';
     const files = defineTable('files', { columns: { data: 'bytes' }, primaryKey: ['data'] });
     declare const row: RowOf<typeof files>;
     new Response(row.data);
     row.data = new Uint8Array(1);
     // @ts-expect-error
     row.data = 'text';`,
    );
    const flags = ['--strict', '--noEmit', '--skipLibCheck', '--target', 'es2022', '--module', 'nodenext'];
    expect(await project.run(process.execPath, 'node_modules/typescript/bin/tsc', ...flags, 'bytes.mts')).toBe('');
  },
  runTimeoutMs,
);
