import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';

const source = join(import.meta.dirname, '../src');
const readme = readFileSync(join(source, '../README.md'), 'utf8');
const layers = [...readme.slice(readme.indexOf('## Layout')).matchAll(/^\| `(.+?)` \|/gm)].map(([, folder]) => folder);
const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'));

it('lists every source folder in the README', () => {
  expect(new Set(files.map(dirname))).toEqual(new Set(layers));
});

it('imports only from folders that the README lists earlier', () => {
  const layerOf = (file: string): number => layers.indexOf(dirname(file));
  const upward = files.flatMap((file) =>
    [...readFileSync(join(source, file), 'utf8').matchAll(/(?:from |import\()'(\.[^']+\.ts)'/g)]
      .filter(([, path = '']) => layerOf(join(dirname(file), path)) > layerOf(file))
      .map(([, path]) => `${file} imports ${path}`),
  );
  expect(upward).toEqual([]);
});
