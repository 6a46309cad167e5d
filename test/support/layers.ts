import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { packageDirectory, sourceFilesOf } from './source-files.ts';

/**
 * Tests a package's imports against the table of folders under "Layout" in its README, which lists the lowest layer
 * first.
 */
export function testLayers(name: string): void {
  const readme = readFileSync(join(packageDirectory(name), 'README.md'), 'utf8');
  const layout = readme.split(/^## /m).find((section) => section.startsWith('Layout')) ?? '';
  const layers = [...layout.matchAll(/^\| `(.+?)` \|/gm)].map(([, folder]) => folder);
  const files = sourceFilesOf(name);

  it('lists every source folder in the README', () => {
    expect(new Set(files.map(({ path }) => dirname(path)))).toEqual(new Set(layers));
  });

  it('imports only from folders that the README lists earlier', () => {
    const layerOf = (path: string): number => layers.indexOf(dirname(path));
    const upward = files.flatMap(({ path, imports }) =>
      imports.filter((target) => layerOf(target) > layerOf(path)).map((target) => `${path} imports ${target}`),
    );
    expect(upward).toEqual([]);
  });
}
