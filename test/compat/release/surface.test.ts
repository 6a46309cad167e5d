import { expect, test, vi } from 'vitest';
import { currentBuild } from './build.ts';
import { listExports } from './exports.ts';
import { Fixtures } from './fixtures.ts';
import { releases } from './releases.ts';
import { listNames } from './surface.ts';

vi.setConfig({ testTimeout: 300_000 });

const missing = (name: string, current: readonly string[]): string[] =>
  releases.flatMap((release) => new Fixtures(release).missing(name, current).map((line) => `${release.name}: ${line}`));

test('every released entry point, value, type and public member is still exported', async () => {
  expect(missing('exports.txt', await listExports(currentBuild))).toEqual([]);
});

test('every released command, flag, configuration key and metric still exists', async () => {
  expect(missing('names.txt', await listNames(currentBuild))).toEqual([]);
});
