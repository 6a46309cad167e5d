import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { testLayers } from '../../../test/support/layers.ts';
import { packageDirectory, sourceFilesOf } from '../../../test/support/source-files.ts';

testLayers('node');

it("reaches the applications' runtime only through its ports, except where it loads or serves an application", () => {
  const source = join(packageDirectory('node'), 'src');
  const direct = sourceFilesOf('node').filter(({ path }) =>
    readFileSync(join(source, path), 'utf8').includes("'@kimberlite/app-runtime'"),
  );
  expect(new Set(direct.map(({ path }) => dirname(path)))).toEqual(new Set(['machine', 'http-api', 'assembly', '.']));
});
