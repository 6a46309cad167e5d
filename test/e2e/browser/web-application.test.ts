import { spawnSync } from 'node:child_process';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';
import { repository } from '../../support/files.ts';

// The SDK in a web application: bundled with default settings, and served from its own origin.

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const browser = new Browser();
let cluster: TestCluster;
let known: Server;
let strange: Server;

async function servePage(): Promise<Server> {
  const server = createServer((_request, response) => {
    response
      .setHeader('content-type', 'text/html')
      .end('<!doctype html><link rel="icon" href="data:,"><p>an application');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return server;
}

const addressOf = (server: Server): string => `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

async function bundle(): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [here('web-application/application.ts')],
    bundle: true,
    write: false,
    target: 'es2022',
    logLevel: 'silent',
  });
  return outputFiles[0]?.text ?? '';
}

beforeAll(async () => {
  [known, strange] = await Promise.all([servePage(), servePage()]);
  cluster = await startCluster({ nodes: 1, environment: () => ({ KIMBERLITE_ALLOWED_ORIGINS: addressOf(known) }) });
  await browser.start();
}, 90_000);
afterAll(async () => {
  await browser.stop();
  await cluster?.destroy();
  for (const server of [known, strange]) server?.close();
});

const roundTrip = (page: Page): Promise<unknown> =>
  page.evaluate(`roundTrip(${JSON.stringify(cluster.endpoints[0])}).catch((error) => error.message)`);

test('a page reads, writes and watches, and a page of another origin learns why it is refused', async ({ skip }) => {
  requireBrowser({ skip });
  const content = await bundle();
  const { page } = await browser.visit(`${addressOf(known)}/`, 'p');
  await page.addScriptTag({ content });
  const ada = { id: 1, name: 'Ada' };
  expect(await roundTrip(page)).toEqual([ada, ada]);

  const { page: stranger } = await browser.visit(`${addressOf(strange)}/`, 'p');
  await stranger.addScriptTag({ content });
  expect(await roundTrip(stranger)).toContain(`allowedOrigins; this page's origin is ${addressOf(strange)}`);
});

test("a table's live query is a store for React, and keeps its unchanged rows", async ({ skip }) => {
  requireBrowser({ skip });
  const db = await cluster.connect();
  await db.createTenant({ tenantId: 50, name: 'react' });
  await db.tenant(50).createTable('notes', { columns: { id: 'int' }, primaryKey: ['id'] });
  const contents = `
    import { connect } from '@kimberlite/client';
    import React from 'react';
    import { createRoot } from 'react-dom/client';
    const live = (await connect({ endpoints: ['${cluster.endpoints[0]}'] })).tenant(50).table('notes').live({});
    window.rendered = new Set();
    function Notes() {
      const { rows, error } = React.useSyncExternalStore(live.subscribe, live.getSnapshot);
      return error?.code ?? rows.map((row) => rendered.add(row) && row.id).join();
    }
    createRoot(document.querySelector('p')).render(<React.StrictMode><Notes /></React.StrictMode>);`;
  const stdin = { contents, loader: 'jsx', resolveDir: here('.') } as const;
  const { outputFiles } = await build({ stdin, bundle: true, format: 'esm', write: false });
  const { page, complaints } = await browser.visit(`${addressOf(known)}/`, 'p');
  await page.addScriptTag({ content: outputFiles[0].text, type: 'module' });
  const shows = (text: string) => expect.poll(() => page.textContent('p'), { timeout: 30_000 }).toBe(text);
  await db.tenant(50).table('notes').insert({ id: 1 });
  await shows('1');
  await db.tenant(50).table('notes').insert({ id: 2 });
  await shows('1,2');
  expect(await page.evaluate('rendered.size')).toBe(2);
  await db.tenant(50).dropTable('notes');
  await shows('TableNotFound');
  // StrictMode unsubscribes once, which may close a connection while it opens.
  expect(complaints.filter((line) => !line.includes('closed before the connection is established'))).toEqual([]);
});

test("an application compiles with only the SDK's type declarations", () => {
  const compiler = join(repository, 'node_modules/typescript/bin/tsc');
  const { stdout, status } = spawnSync(process.execPath, [compiler, '-p', here('web-application')], {
    encoding: 'utf8',
  });
  expect({ stdout, status }).toEqual({ stdout: '', status: 0 });
});
