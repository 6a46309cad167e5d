import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { responseFor } from '../src/site/file-response.ts';
import { isHashedAsset, isImmutable } from '../src/site/hashed-names.ts';
import { readPart } from '../src/site/site-file.ts';
import { wantsPage } from '../src/site/site-paths.ts';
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

test('words and dates are not taken for a hash', () => {
  const words =
    'MyAppBar NavBarV2 IE11-fix ES2015v2 QRReader pt-BR-v2 UI-Kit-2 20240101a facade01 v2-final SETTINGS HTML5-UI';
  expect(words.split(' ').filter((word) => isImmutable(`assets/app-${word}.js`))).toEqual([]);
});

test('every script of Vite outlives its release, and nearly all are cached', () => {
  const hashOf = (i: number) => createHash('sha256').update(String(i)).digest('base64url').slice(0, 8);
  const names = Array.from({ length: 5000 }, (_, i) => `assets/index-${hashOf(i)}.js`);
  expect(names.every(isHashedAsset)).toBe(true);
  expect(names.filter(isImmutable).length / names.length).toBeGreaterThan(0.95);
  expect(['DiwrgTda', 'BPvgi06w', 'C3x9k2qz'].filter((hash) => !isImmutable(`assets/a-${hash}.css`))).toEqual([]);
});

test('the assets of other bundlers count as hashed, and documents and photos do not', () => {
  const hashed = [
    'chunk-QWJXKZMA.js',
    '_nuxt/B3xK_9aZ.js',
    '7.12345678.js',
    'assets/logo-CHdo91hT.svg',
    'logo.3f9a1c07.png',
  ];
  const named = [
    'robots.txt',
    'admin-settings.js',
    'assets/list-B3xK_9aZ.csv',
    'assets/a-IMG_1234.jpg',
    'scans/id-B3xK_9aZ.png',
  ];
  expect([...hashed, ...named].filter(isHashedAsset)).toEqual(hashed);
});

test.each([
  ['bytes=-500', 10, 206, 'bytes 0-9/10'],
  ['bytes=0-1,-500', 10, 206, 'bytes 0-9/10'],
  ['Bytes=2-3', 10, 206, 'bytes 2-3/10'],
  ['bytes=, 2-3 ,', 10, 206, 'bytes 2-3/10'],
  [`bytes=2-${'9'.repeat(30)}`, 10, 206, 'bytes 2-9/10'],
  ['bytes=-0', 10, 416, 'bytes */10'],
  ['bytes=-1', 0, 200, undefined],
  ['bytes=', 10, 200, undefined],
])('the range %s of %i bytes', (range, size, ...expected) => {
  const { status, headers } = responseFor(
    { method: 'GET', headers: { range } },
    { name: 'a', size },
    { hash: '', copies: {} },
  );
  expect([status, headers['content-range']]).toEqual(expected);
});

const preview = { 'user-agent': 'Slackbot-LinkExpanding 1.0 (+https://api.slack.com/robots)' };

test.each([
  ['app-1.2.3.AppImage', { 'user-agent': 'curl/8.5.0', accept: '*/*' }, false],
  ['firmware.custom', { 'user-agent': 'Wget/1.21' }, false],
  ['app-1.2.3.AppImage', {}, false],
  ['app-1.2.3.custom', {}, false],
  ['firmware.uf2', {}, false],
  ['model.gguf', {}, false],
  ['gone.png', preview, false],
  ['app-1.2.3.AppImage', { 'user-agent': 'Mozilla/5.0', accept: 'text/html,*/*' }, true],
  ['users/jane.doe', preview, true],
  ['users/Jane.Doe', { 'user-agent': 'facebookexternalhit/1.1' }, true],
  ['docs/v1.2', {}, true],
  ['v1.2/posts', { 'user-agent': 'curl/8.5.0' }, true],
])('a request for the missing %s with %j gets the page: %s', (name, headers, expected) => {
  expect(wantsPage(name, headers)).toBe(expected);
});
