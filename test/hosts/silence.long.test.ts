import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { build } from 'esbuild';
import { test } from 'vitest';
import { Browser, requireBrowser, trustFlag } from '../support/browser.ts';
import { cleanUp } from '../support/cleanup.ts';
import { repository } from '../support/files.ts';
import { until } from '../support/wait.ts';
import { accessOf, caughtUp } from './access.ts';
import { domain, labForTest } from './lab/lab.ts';
import { attempt, run } from './lab/program.ts';

/** Also runs in the page. Returns a function that gives the counter's shown value. */
async function follow(open: typeof connect, options: Parameters<typeof connect>[0]) {
  const live = (await open(options)).tenant(1).table('counter').live({});
  live.subscribe(() => {});
  return () => live.getSnapshot().rows?.[0]?.count;
}

test('live queries leave each host that goes silent, on Node and in a browser', {
  timeout: 900_000,
}, async (context) => {
  requireBrowser(context);
  const lab = await labForTest();
  const acme = await lab.startAcme();
  const https = [`--domain=${domain}`, `--acme-directory=${acme.directory}`, `--acme-ca=${acme.caFile}`];
  await lab.kimberlite(
    'cluster',
    'up',
    '--yes',
    '--hosts=db-0,db-1,db-2',
    ...https,
    `--set=allowedOrigins=https://${domain}`,
  );
  const open: typeof connect = async (options) => {
    const client = await connect(options);
    cleanUp(() => client.close());
    return client;
  };
  const access = accessOf(lab);
  const db = await open(access);
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db.tenant(1).createTable('counter', { columns: { id: 'int', count: 'int' }, primaryKey: ['id'] });

  const browser = new Browser();
  cleanUp(() => browser.stop());
  const certificates = [0, 1, 2].map((n) => readFileSync(join(lab.directory, `cluster/node-${n}.pem`), 'utf8'));
  await browser.start('light', [trustFlag(...certificates)]);
  const { page } = await browser.visit(`https://${domain}/`, 'body');
  const contents = `import { connect } from 'kimberlite/client'; window.follow = (options) => (${follow})(connect, options);`;
  const { outputFiles } = await build({ stdin: { contents, resolveDir: repository }, bundle: true, write: false });
  await page.evaluate(outputFiles[0].text);
  const token = await access.token();
  const inPage = async (endpoints: readonly string[]) => {
    const shown = await page.evaluateHandle(`follow(${JSON.stringify({ endpoints, token })})`);
    return () => shown.evaluate((read) => read());
  };
  const clients = {
    'Node, by host': await follow(open, access),
    'Node, by domain': await follow(open, { endpoints: [`wss://${domain}`], token, tls: { ca: acme.root } }),
    'browser, by host': await inPage(access.endpoints),
    'browser, by domain': await inPage([`wss://${domain}`]),
  };

  let count = 0;
  /** Writes, and prints how long each client takes to show that. */
  const advance = async (when: string) => {
    const beganMs = performance.now();
    await db.tenant(1).table('counter').upsert({ id: 1, count: ++count });
    await Promise.all(
      Object.entries(clients).map(async ([name, shown]) => {
        await until(`${name} is current ${when}`, async () => (await shown()) === count, 180_000);
        console.log(`${when}: ${name}: ${Math.round(performance.now() - beganMs)} ms`);
      }),
    );
  };
  await advance('at the start');
  for (const host of lab.hosts) {
    // Over the internet, no failed ARP request tells a client that a host is gone.
    const hardware = (await host.run('cat /sys/class/net/eth0/address')).trim();
    await run(['ip', 'neighbour', 'replace', host.address, 'lladdr', hardware, 'dev', 'lab', 'nud', 'permanent']);
    cleanUp(() => attempt(['ip', 'neighbour', 'delete', host.address, 'dev', 'lab']));
    await host.setLink('down');
    await advance(`without ${host.name}`);
    await host.setLink('up');
    await caughtUp(lab, 3);
  }
});
