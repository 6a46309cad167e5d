import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { afterAll, expect, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { repository, temporaryDirectory } from '../../support/files.ts';
import { machineEntry } from './modules.ts';

const directory = temporaryDirectory();
afterAll(directory.remove);
const source = readFileSync(join(repository, 'docs/examples/auction/auction.ts'), 'utf8');

/** Writes the auction example with one change. */
function auction(name: string, from = '', to = ''): string {
  expect(source).toContain(from);
  const path = join(directory.path, `${name}.mjs`);
  const changed = source.replace(from, to).replace('kimberlite/machine', machineEntry);
  writeFileSync(path, transformSync(changed, { loader: 'ts' }).code);
  return path;
}

async function simulate(...args: string[]) {
  const { code, out } = await cli([...args, '--json']);
  return { code, ...JSON.parse(out) };
}

test('the auction passes under crashes, partitions and disk faults', async () => {
  const faults = ['crash', 'partition', 'rot', 'torn-write'];
  const report = await simulate(
    'sim',
    '--machine',
    auction('sound'),
    '--seed',
    '1',
    '--runs',
    '1',
    '--faults',
    faults.join(),
  );
  expect(report).toMatchObject({ code: 0, runs: 1, failure: null, faults });
  expect(report.commands).toBeGreaterThan(100);
});

test.each([
  ['invariant', 'command.cents <= leading.cents', 'command.cents < leading.cents', 'every bid beats the one before'],
  [
    'machine-failed',
    'cents: command.cents }] }',
    'cents: command.cents, at: Date.now() }] }',
    'Date.now() is not deterministic',
  ],
  [
    'nondeterminism',
    'isOpen: true, bids',
    'isOpen: true, id: (globalThis.id = (globalThis.id ?? 0) + 1), bids',
    'another outcome',
  ],
])('an injected bug is reported as %s, with a seed that reproduces it', async (kind, from, to, message) => {
  const found = await simulate('sim', '--machine', auction(kind, from, to), '--seed', '1', '--runs', '20');
  expect(found).toMatchObject({ code: 1, failure: { kind, message: expect.stringContaining(message) } });
  const again = await simulate(...found.failure.replay.split(' ').slice(1));
  expect([again.failure, again.traceHash]).toEqual([found.failure, found.traceHash]);
});

test('a module without a generator gets an example of one', async () => {
  const { code, err } = await cli(['sim', '--machine', auction('bare', 'export const simulation', 'const simulation')]);
  expect([code, err]).toEqual([1, expect.stringContaining('export const simulation = {')]);
});
