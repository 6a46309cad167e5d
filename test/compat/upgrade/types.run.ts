import { expect, test } from 'vitest';
import { buildRelease } from '../release/build.ts';
import { releases } from '../release/releases.ts';
import { refusedPrograms } from '../types/programs.ts';

test.each(releases)('release $name compiles the programs that are attributed to it', async (release) => {
  expect(await refusedPrograms(buildRelease(release), [release])).toEqual({});
});
