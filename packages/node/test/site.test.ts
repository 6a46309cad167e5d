import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { isImmutable } from '../src/site/file-response.ts';
import { readPart } from '../src/site/site-file.ts';
import { Site } from '../src/site/site.ts';

function directoryOf(text: string, names: readonly string[]): string {
  const directory = directoryForTest();
  for (const name of names) writeFileSync(join(directory, name), text);
  return directory;
}

test('earlier releases supply the assets that the current one lacks, but no pages', async () => {
  const configured = directoryOf('configured', ['index.html']);
  const site = new Site(() => configured);
  const read = async (name: string) => {
    const file = await site.find(name, () => true);
    return file && String(await readPart(file, 0, file.size));
  };
  const earlier = directoryOf('old', ['index.html', 'a.js', 'b.js', 'gone.html']);
  site.use([directoryOf('new', ['index.html', 'a.js']), join(earlier, 'deleted'), earlier].map((path) => ({ path })));
  expect(await Promise.all(['', 'a.js', 'b.js', 'gone.html', 'gone'].map(read))).toEqual([
    'new',
    'new',
    'old',
    null,
    null,
  ]);
  site.use([]);
  expect(await read('')).toBe('configured');
});

test('only names with a hash are cached for good', () => {
  const hashed = ['assets/index-B3xK_9aZ.js', 'static/js/main.3f9a1c07.chunk.js', '_next/static/a/b.woff2'];
  const named = [
    'sw.js',
    'assets/my-calendar.js',
    'assets/ui-DataGrid.js',
    'data-20240101.js',
    'assets/a-1920x1080.png',
  ];
  expect([...hashed, ...named].filter(isImmutable)).toEqual(hashed);
});
