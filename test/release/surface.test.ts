import { expect, test, vi } from 'vitest';
import { currentBuild } from './build.ts';
import { listExports } from './exports.ts';
import { missingLines } from './fixtures.ts';
import { listNames } from './surface.ts';

vi.setConfig({ testTimeout: 300_000 });

test('every released value, type and public member is still exported', async () => {
  expect(missingLines('exports.txt', await listExports(currentBuild))).toEqual([]);
});

test('every released command, flag, configuration key and metric still exists', async () => {
  expect(missingLines('names.txt', await listNames(currentBuild))).toEqual([]);
});
