import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { connectFunctions, preload } from '@kimberlite/client/functions';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { startBoard } from './board.ts';

const browser = new Browser();
const server = createServer((_request, response) =>
  response
    .setHeader('content-type', 'text/html')
    .end('<!doctype html><link rel="icon" href="data:,"><main>empty</main>'),
);
let board;
let origin;

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  origin = `http://127.0.0.1:${server.address().port}`;
  board = await startBoard({ allowedOrigins: [origin] });
  await browser.start('light', ['--ignore-certificate-errors']);
});
afterAll(async () => {
  await browser.stop();
  await board?.cluster.close();
  server.close();
});

test.for([
  ['18', { react: 'react-18', 'react-dom': 'react-dom-18' }],
  ['19', {}],
])('React %s hydrates, signs in, writes and grows a list, with no other commit', async ([major, alias], { skip }) => {
  requireBrowser({ skip });
  const { options, insert, token } = await board.tenant([1, 2, 3, 4]);
  const client = await connectFunctions(options);
  onTestFinished(client.close);
  const preloaded = await preload(client, [['me'], ['count'], ['feed', {}, { pageSize: 2 }]]);
  await insert([5]);

  const here = import.meta.dirname;
  const { outputFiles } = await build({
    entryPoints: [join(here, 'page.tsx')],
    absWorkingDir: here,
    alias,
    jsx: 'automatic',
    bundle: true,
    write: false,
  });
  // React warns if one context is used by both renderers, so the markup comes from another copy of the script.
  const { page, complaints } = await browser.visit(`${origin}/`, 'main');
  await page.addScriptTag({ content: outputFiles[0].text });
  const html = await page.evaluate((text) => (document.querySelector('main').innerHTML = render(text)), preloaded);
  expect(html).toBe('<p class="connecting">anonymous 4 4,3</p>');
  await page.addScriptTag({ content: outputFiles[0].text });
  expect(await page.evaluate('version')).toMatch(new RegExp(`^${major}\\.`));

  const expected = ['anonymous 4 4,3'];
  const shows = async (...texts) => {
    expected.push(...texts);
    await expect.poll(() => page.evaluate('commits'), { timeout: 30_000 }).toEqual(expected);
  };
  await page.evaluate((given) => hydrate(given), { options, preloaded });
  await shows('anonymous 5 5,4,3');
  await page.waitForSelector('.connected');
  await page.evaluate((given) => setToken(given), await token('ada'));
  await shows('ada 5 5,4,3');
  expect(await page.evaluate('Promise.all([add(6).then(mayLeave), mayLeave()])')).toEqual([true, false]);
  await page.evaluate('add(-1)');
  await shows('ada 6 6,5,4,3', 'ada 7 -1,6,5,4,3', 'ada 6 6,5,4,3');
  await page.evaluate('loadMore()');
  await shows('ada 6 6,5,4,3,2,1');
  await page.evaluate('setToken(null)');
  await shows('undefined undefined ', 'anonymous 6 6,5');
  // A client abandons dials that it no longer needs.
  expect(complaints.filter((text) => !text.includes('closed before the connection'))).toEqual([]);
});
