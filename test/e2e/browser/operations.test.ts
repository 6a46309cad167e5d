import { expect, test } from 'vitest';
import { requireBrowser } from '../../support/browser.ts';
import { until } from '../../support/wait.ts';
import { markup, startFailingApp } from './failing-app.ts';

test('the dashboard shows releases, logs and failed work as far as each token allows', async (context) => {
  requireBrowser(context);
  const { cluster, db, page, complaints, shows, open, press, signIn, deploy, failTimer } = await startFailingApp(1);
  await deploy(1);
  await Promise.all([
    failTimer(1, markup),
    failTimer(2, 'of the other'),
    db.tenant(1).functions().order({ to: markup }),
  ]);
  for (const table of ['$timers', '$actions'])
    await until(
      'it fails',
      async () => (await db.query({ tenantId: 1, table, where: { state: 'failed' } })).rows.length > 0,
    );

  for (const path of ['/logs', '/releases']) {
    expect((await cluster.http('GET', path)).status).toBe(401);
    for (const grant of [{ role: 'call' }, { role: 'read' }, { role: 'write' }, { role: 'admin' }, { tenantId: 1 }])
      expect((await cluster.http('HEAD', path, await cluster.token(grant))).status).toBe(403);
  }
  for (const role of ['read', 'write']) {
    await signIn({ role });
    await open('Logs');
    await shows('needs a token with the right to deploy');
    await open('Work');
    await open('1 · tenant 1');
    await shows('no such address');
    expect(await page.getByRole('button', { name: 'Retry' }).count()).toBe(0);
  }
  await signIn({ role: 'call', tenantId: 1 });
  await open('Work');
  await shows(/\$timers needs/);

  await signIn({ tenantId: 1 });
  await open('Work');
  expect(await page.getByLabel('Pages').getByRole('link').allTextContents()).toEqual(['Data', 'Work']);
  const notes = db.tenant(1).table('notes');
  await notes.delete({ id: 1 });
  await press(`Retry ${markup}`);
  await shows('No timer has failed.');
  await until('the timer has run', async () => (await notes.get({ id: 1 }))?.text === markup);
  await press('Retry all actions');
  await shows('Retried 1 action.');
  await page.evaluate(() => (location.hash = '#work?tenant=2'));
  await shows(/\$timers needs/);

  await signIn({ deploy: true });
  await open('Releases');
  await page.getByRole('row', { name: /^\w{12} in force 0 app\.js/ }).waitFor();
  await open('Logs');
  await shows(`mailed ${markup}`);
  expect(await page.locator('img').count()).toBe(0);
  expect(complaints.filter((line) => /uncaught|eyJ/.test(line))).toEqual([]);
}, 120_000);
