import { once } from 'node:events';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { connectFunctions, preload } from '@kimberlite/client/functions';
import { build } from 'esbuild';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { range, startBoard } from './board.ts';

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

const versions = [
  ['18', { react: 'react-18', 'react-dom': 'react-dom-18' }],
  ['19', {}],
];

async function bundle(file, alias) {
  const here = import.meta.dirname;
  const options = { absWorkingDir: here, alias, jsx: 'automatic', bundle: true, write: false };
  return (await build({ entryPoints: [join(here, file)], ...options })).outputFiles[0].text;
}

test.for(versions)(
  'React %s hydrates, signs in, writes and grows a list, with no other commit',
  async ([major, alias], { skip }) => {
    requireBrowser({ skip });
    const { options, insert, token } = await board.tenant([1, 2, 3, 4]);
    const client = await connectFunctions(options);
    onTestFinished(client.close);
    const preloaded = await preload(client, [['me'], ['count'], ['feed', {}, { pageSize: 2 }]]);
    await insert([5]);

    const content = await bundle('page.tsx', alias);
    // React warns if one context is used by both renderers, so the markup comes from another copy of the script.
    const { page, complaints } = await browser.visit(`${origin}/`, 'main');
    await page.addScriptTag({ content });
    const html = await page.evaluate((text) => (document.querySelector('main').innerHTML = render(text)), preloaded);
    expect(html).toBe('<p class="connecting">anonymous 4 4,3</p>');
    await page.addScriptTag({ content });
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
  },
);

test.for(versions)(
  'React %s shares one subscription for messages and presence, and reads the clock',
  async ([, alias], { skip }) => {
    requireBrowser({ skip });
    const { options, token } = await board.tenant();
    const bob = await connectFunctions({ ...options, token: await token('bob') });
    onTestFinished(bob.close);
    const rooms = [1, 2].map((id) => bob.api.room.subscribe({ id }));
    for (const room of rooms) room.setPresence('watching');
    /** The values of the page in room 1 that another user has seen, without repeats. */
    const seen = [''];
    const adaIn = ({ presence }) =>
      String(presence.getSnapshot().present.flatMap(({ user, value }) => (user === 'ada' ? value : [])));
    rooms[0].presence.subscribe(() => seen.at(-1) === adaIn(rooms[0]) || seen.push(adaIn(rooms[0])));

    const content = await bundle('room-page.tsx', alias);
    const { page, complaints } = await browser.visit(`${origin}/`, 'main');
    onTestFinished(() => page.close());
    const shows = (selector, text) => expect.poll(() => page.textContent(selector)).toBe(text);
    const change = (state) => page.evaluate((given) => change(given), state);
    await page.addScriptTag({ content });
    expect(await page.evaluate('document.querySelector("main").innerHTML = render()')).toBe(
      '<p id="count"></p><p id="messages">loading </p><p id="first">loading </p><time>unknown</time>',
    );
    await page.addScriptTag({ content });
    await page.evaluate('Date.now = () => 0; 0');
    const startMs = Date.now();
    await page.evaluate((given) => hydrate(given), { ...options, token: await token('ada') });
    await shows('#first', 'ready bob:watching,self:here');
    await shows('#count', '0');
    await shows('#messages', 'ready ');

    // The clock is the cluster's, and keeps running.
    const shownMs = async () => Number(await page.textContent('time'));
    await expect.poll(shownMs).toBeGreaterThan(startMs);
    await expect.poll(shownMs).toBeGreaterThan(await shownMs());
    expect(await shownMs()).toBeLessThan(startMs + 3_600_000);

    // Each commit shows as many messages as rows, whether the page or another user writes.
    await page.evaluate('commits.length = 0');
    const ids = range(1, 20);
    const announce = (id) => page.evaluate((given) => announce(given), { to: 1, id });
    for (const id of ids) await (id % 2 ? announce(id) : bob.api.announce({ to: 1, id }));
    await shows('#messages', `ready ${ids}`);
    const consistent = range(0, 21).map((count) => `${count} ready ${ids.slice(0, count)}`);
    const commits = await page.evaluate('commits');
    expect(commits.at(-1)).toBe(consistent.at(-1));
    expect(commits).toEqual(consistent.filter((text) => commits.includes(text)));

    // The latest value of any component counts, and the first one's returns when the second unmounts.
    for (const [state, value] of [
      [{ second: 'typing' }, 'typing'],
      [{ second: null }, 'here'],
      [{ first: 'idle', label: 'b' }, 'idle'],
    ]) {
      await change(state);
      await shows('#first', `ready bob:watching,self:${value}`);
      await expect.poll(() => seen.at(-1)).toBe(value);
    }
    await page.evaluate('set_first("moved")');
    await expect.poll(() => seen.at(-1)).toBe('moved');
    await announce(21);
    expect(await page.evaluate('subscriptions')).toEqual(['open 1']);

    // Other parameters start anew, and take the value along.
    await change({ id: 2 });
    await shows('#first', 'ready bob:watching,self:idle');
    await shows('#messages', 'ready ');
    await bob.api.announce({ to: 1, id: 22 });
    await bob.api.announce({ to: 2, id: 23 });
    await shows('#messages', 'ready 23');
    expect((await page.evaluate('commits')).slice(commits.length).filter((text) => !text.startsWith('22'))).toEqual([
      `21 ready ${ids},21`,
      '21 loading ',
      '21 ready ',
      '23 ready 23',
    ]);
    await expect.poll(() => seen).toEqual(['', 'here', 'typing', 'here', 'idle', 'moved', '']);

    // `skip` and unmounting both leave the room.
    await expect.poll(() => adaIn(rooms[1])).toBe('idle');
    await change({ id: null });
    await Promise.all([shows('#messages', 'loading '), shows('#first', 'loading ')]);
    await expect.poll(() => adaIn(rooms[1])).toBe('');
    await change({ id: 2 });
    await expect.poll(() => adaIn(rooms[1])).toBe('idle');
    await page.evaluate('root.unmount()');
    await expect.poll(() => adaIn(rooms[1])).toBe('');
    expect(await page.evaluate('subscriptions')).toEqual([
      'open 1',
      'open 2',
      'close 1',
      'close 2',
      'open 2',
      'close 2',
    ]);
    expect(await page.evaluate('calls')).toEqual([...ids.map((id) => `a ${id}`), 'b 21', 'b 23']);
    expect(complaints.filter((text) => !text.includes('closed before the connection'))).toEqual([]);
  },
);
