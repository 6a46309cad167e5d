import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';

describe.each(['kernel', 'language'])('%s', (name) => {
  const source = join(import.meta.dirname, '../..', name, 'src');
  const read = (file: string): string => readFileSync(join(source, file), 'utf8');
  const sections = read('../README.md').split('\n## ');
  const section = (title: string): string => sections.find((text) => text.startsWith(title)) ?? '';
  const layers = [...section('Layout').matchAll(/^\| `(.+?)` \|/gm)].map(([, folder = '']) => folder);
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'));
  const imports = files.flatMap((file) =>
    [...read(file).matchAll(/(?:\{([^{}]*)\} )?(?:from |import[( ])'(\.[^']+\.ts)'/g)].map(
      ([, names = '*', path = '']) => ({ file, names: names.trim(), target: join(dirname(file), path) }),
    ),
  );

  it('lists every source folder in the README', () => {
    expect(new Set(files.map(dirname))).toEqual(new Set(layers));
  });

  it('lists the subfolders of a folder together, so that the top folders form no circle either', () => {
    const tops = layers.map((folder) => folder.split('/')[0]);
    expect(tops.filter((top, i) => top !== tops[i - 1])).toEqual([...new Set(tops)]);
  });

  it('imports only from folders that the README lists earlier', () => {
    const layerOf = (file: string): number => layers.indexOf(dirname(file));
    expect(imports.filter(({ file, target }) => layerOf(target) > layerOf(file))).toEqual([]);
  });

  it('reaches legacy code only through the seams that the README lists', () => {
    const seams = [...section('Legacy seams').matchAll(/^\| `(.+?)` \| `(.+?)` \|/gm)];
    const found = imports.filter(
      ({ file, target }) => target.includes('legacy/') && !file.includes('legacy/') && file !== 'index.ts',
    );
    expect(found.map(({ file, names }) => [file, names]).sort()).toEqual(seams.map((row) => row.slice(1)).sort());
  });
});
