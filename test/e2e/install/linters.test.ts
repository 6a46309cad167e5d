import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkPackage, createPackageFromTarballData } from '@arethetypeswrong/core';
import { publint } from 'publint';
import { describe, expect, test } from 'vitest';
import { sample } from '../../../sim/test/sample.ts';
import { installedProject } from './installed.ts';
import { tarballs } from './packed.ts';

describe.each(['full', 'sdk only'] as const)('the tarball "%s"', (name) => {
  const project = installedProject(name);
  const tarball = (): Uint8Array<ArrayBuffer> => new Uint8Array(readFileSync(join(project.path, tarballs[name])));

  test('passes publint', async () => {
    const { messages } = await publint({ pack: { tarball: tarball().buffer }, level: 'warning' });
    expect(messages).toEqual([]);
  });

  // It compiles every entry point in four modes, which takes minutes on a busy host. The smaller tarball is the sample.
  const isChecked = sample(['sdk only', 'full'], 1).includes(name);
  if (isChecked)
    test('passes arethetypeswrong in every resolution mode', { timeout: 600_000 }, async () => {
      const result = await checkPackage(createPackageFromTarballData(tarball()));
      expect(result.types === false ? 'no types' : result.problems).toEqual([]);
    });
});
