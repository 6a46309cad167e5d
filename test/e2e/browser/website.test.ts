import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { serve } from '@hono/node-server';
import { serveStatic } from '@hono/node-server/serve-static';
import { Hono } from 'hono';
import type { Page } from 'playwright-core';
import { beforeAll, expect, test } from 'vitest';
import { Browser, requireBrowser, screenshot } from '../../support/browser.ts';
import { repository } from '../../support/files.ts';
import { TestProcess } from '../../support/process.ts';

const site = join(repository, 'website/dist');
const read = (path: string): string => readFileSync(join(site, path), 'utf8');
const occurrences = (texts: readonly string[], pattern: RegExp): number => texts.join('\n').match(pattern)?.length ?? 0;
const browser = new Browser();
let files: string[];
/** The HTML of each page, by its path. */
let pages: Map<string, string>;
let origin: string;

beforeAll(async () => {
  const env = { NODE_ENV: 'production', NODE_EXTRA_CA_CERTS: process.env['INSTALL_CA_CERTS'] ?? '' };
  const build = new TestProcess(process.execPath, ['website/build.js'], { cwd: repository, env });
  expect((await build.ended).code, build.out + build.err).toBe(0);
  files = readdirSync(site, { recursive: true, encoding: 'utf8' }).map((path) => `/${path}`);
  pages = new Map(files.filter((path) => /^(?!\/raw\/).*\.html$/.test(path)).map((path) => [path, read(path)]));
  const server = serve({ fetch: new Hono().use(serveStatic({ root: site })).fetch, hostname: '127.0.0.1', port: 0 });
  await once(server, 'listening');
  origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await browser.start();
  return () => browser.stop().finally(() => server.close());
}, 900_000);

/** The page must log no problem, and load nothing from another host. */
async function onPage(path: string, use: (page: Page) => Promise<void>): Promise<void> {
  const { page, complaints } = await browser.visit(origin + path, 'h1');
  await page.waitForFunction('document.querySelector("#app").__vue_app__ !== undefined');
  await use(page);
  await page.close();
  expect
    .soft(
      complaints.filter((each) => !each.startsWith(`request: ${origin}/`)),
      path,
    )
    .toEqual([]);
}

test('every link and anchor leads somewhere, and no page embeds another host', () => {
  const broken = [...pages].flatMap(([from, html]) =>
    [...html.matchAll(/<(\w+)\b[^<>]*? (?:href|src)="(?!data:)([^"]*)"/g)].flatMap(([, tag, target = '']) => {
      const url = new URL(target, origin + from);
      const path = decodeURI(url.pathname).replace(/\/$/, '/index.html');
      const exists = url.hash
        ? pages.get(path)?.includes(` id="${decodeURI(url.hash.slice(1))}"`)
        : files.includes(path);
      return (url.origin === origin ? exists : tag === 'a') ? [] : [[url.href.replace(origin, ''), from]];
    }),
  );
  // By target, because every page repeats the sidebar.
  expect(Object.fromEntries(broken)).toEqual({});
});

test('llms.txt leads to the Markdown of every page in the index', () => {
  const listed: readonly string[] = read('llms.txt').match(/(?<=\]\()[^)]+/g) ?? [];
  const written = files.filter((path) => /^\/raw\/docs\/.*\.md$/.test(path) && !read(path).startsWith('# Moved\n'));
  expect(written.filter((path) => !listed.includes(path.slice(1)))).toEqual(['/raw/docs/README.md']);
  expect(listed.filter((path) => !existsSync(join(site, path)))).toEqual([]);
});

test('search finds a page, and none that has moved', async (context) => {
  requireBrowser(context);
  expect(occurrences(files.filter((path) => path.includes('localSearchIndex')).map(read), /#moved"/g)).toBe(0);
  await onPage('/', async (page) => {
    await page.click('#local-search button');
    await page.fill('#localsearch-input', 'byzantine');
    await page.click('a.result[href="/reference/guarantees.html#fault-model"]');
    await page.waitForSelector('h2#fault-model');
  });
});

/** One entry per diagram. It finds and reads them in one step, because a replaced element has no computed style. */
const labelColours = (page: Page): Promise<string[]> =>
  page.evaluate(() =>
    [...document.querySelectorAll('.diagram > svg')].map((svg) =>
      [...svg.querySelectorAll('text')].map((label) => getComputedStyle(label).fill).join(),
    ),
  );

test('every diagram renders, in light and dark', { timeout: 600_000 }, async (context) => {
  requireBrowser(context);
  let drawn = 0;
  for (const [path, html] of pages) {
    const count = occurrences([html], /class="diagram"/g);
    if (count === 0) continue;
    await onPage(path, async (page) => {
      const wait = { timeout: 30_000, message: path };
      await expect.poll(() => labelColours(page), wait).toHaveLength(count);
      const light = await labelColours(page);
      await page.emulateMedia({ colorScheme: 'dark' });
      const changed = async () => (await labelColours(page)).filter((colours, at) => colours !== light[at]);
      await expect.poll(changed, wait).toHaveLength(count);
      await screenshot(page, `website${path.replaceAll('/', '-')}`);
    });
    drawn += count;
  }
  expect(drawn).toBe(occurrences(files.filter((path) => path.endsWith('.md')).map(read), /^ *```mermaid$/gm));
});
