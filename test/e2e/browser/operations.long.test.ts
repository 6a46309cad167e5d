import { expect, test } from 'vitest';
import { requireBrowser, screenshot } from '../../support/browser.ts';
import { until } from '../../support/wait.ts';
import { markup, startFailingApp } from './failing-app.ts';

test('the dashboard copes with 100,000 failed timers, a flood of logs and a node that is down', async (context) => {
  requireBrowser(context);
  const { cluster, nodes, start, db, page, complaints, shows, open, press, signIn, deploy, failTimer } =
    await startFailingApp(3);
  const picture = async (name: string, ...texts: string[]): Promise<void> => {
    for (const text of texts) await shows(text);
    for (const [size, width] of [
      ['narrow', 375],
      ['wide', 1400],
    ] as const) {
      await page.setViewportSize({ width, height: 900 });
      await screenshot(page, `dashboard-${name}-${size}`);
      expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(width);
    }
  };
  const print = async (replica: number, text: string, times = 1): Promise<void> => {
    const url = `${cluster.endpoint(replica, 'https')}/v1/call/print`;
    const headers = { authorization: `Bearer ${await cluster.token({ tenantId: 1 })}` };
    const answer = await page.request.post(url, { headers, data: { text, times }, ignoreHTTPSErrors: true });
    expect(answer.ok(), await answer.text()).toBe(true);
  };
  await signIn({ deploy: true });
  await open('Work');
  await picture('work-empty', 'No timer or action has failed');
  await open('Logs');
  await picture('logs-empty', 'have printed nothing');
  await open('Releases');
  await picture('releases-empty', 'Nothing has been deployed');
  for (const version of [1, 2, 3]) await deploy(version);
  await page.locator('#kept tr').nth(2).waitFor();

  await open('Logs');
  await print(2, 'before the flood');
  await shows('before the flood');
  const stream = cluster.http('GET', '/logs', await cluster.token({ deploy: true, subject: 'ada' }));
  await print(1, 'flood', 100_000);
  await shows('Replica 1 has printed more');
  await db.exec({ type: 'RevokeTokens', subject: 'ada' });
  await print(0, `${markup} \u202e${'long'.repeat(5000)}`);
  expect(await stream).toEqual({ status: 200, body: expect.not.stringContaining('longlong') });
  await expect(db.tenant(1).functions().crash({})).rejects.toThrow();
  await shows('the cart is empty');
  await nodes[2].kill();
  await picture('logs-full', 'Replica 2 cannot be read', 'before the flood', markup);
  expect(await page.locator('#log-lines li').count()).toBeLessThanOrEqual(600);
  await open('Releases');
  await picture('releases-full', 'Replica 2: not reachable');

  for (let from = 0; from < 100_000; from += 1000)
    await Promise.all(Array.from({ length: 1000 }, (_, i) => failTimer(1, `invoice:${from + i}`)));
  await Promise.all([
    failTimer(2, 'one'),
    ...['ada@example', markup].map((to) => db.tenant(1).functions().order({ to })),
  ]);
  await until(
    'all fail',
    async () =>
      (await db.query({ tenantId: 1, table: '$tenants', select: ['failedTimers'] })).rows[0].failedTimers === 100_000,
  );
  await open('Work');
  await picture('work-tenants', '100,000');
  await open('1 · tenant 1');
  await press('Next');
  await picture('work-full', 'Page 2', 'no such address');
  await press('Retry all timers');
  await page.getByText('Retried 100,000 timers.').waitFor({ timeout: 300_000 });

  await open('Logs');
  await page.getByLabel('Text or function').fill('AGAIN');
  await shows('No line matches');
  await press('Pause');
  await (nodes[2] = start(2)).prints('is up');
  await cluster.settled();
  for (const replica of [0, 2]) await print(replica, `${replica} again`);
  await press('Resume');
  await until('both lines show once', async () => (await page.locator('#log-lines li').count()) === 2);
  expect(complaints.filter((line) => /uncaught/.test(line))).toEqual([]);
}, 900_000);
