import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { build } from 'esbuild';
import { expect, test } from 'vitest';
import { Browser } from '../support/browser.ts';
import { cleanUp } from '../support/cleanup.ts';
import { repository } from '../support/files.ts';
import { caughtUp, failureTimeoutMs, statusOf } from './access.ts';
import { deployApp } from './app.ts';
import type { Acme } from './lab/acme.ts';
import { domain, type Lab, labForTest } from './lab/lab.ts';
import { attempt, run } from './lab/program.ts';

const patiently = { timeout: 30_000, interval: 500 };
const up = ['cluster', 'up', '--yes'];
const create = [...up, '--hosts=db-0,db-1,db-2', `--set=failureTimeoutMs=${failureTimeoutMs}`];
const flagsOf = (acme: Acme) => [
  `--domain=${domain}`,
  `--acme-directory=${acme.directory}`,
  `--acme-ca=${acme.caFile}`,
];
const issuedBy = (acme: Acme): number => acme.server.out.split('Issued certificate').length - 1;

/** The different certificates that the running hosts show. Rejects if one is not trusted. */
async function certificatesOf(lab: Lab, acme: Acme, servername = domain): Promise<string[]> {
  const shown = new Set<string>();
  for (const { address } of lab.hosts) {
    const socket = connect({ host: address, port: 443, servername, ca: acme.root });
    await once(socket, 'secureConnect');
    shown.add(socket.getPeerCertificate().fingerprint256);
    socket.destroy();
  }
  return [...shown];
}

/** Opens the site by its plain URL, and gives the page a client. */
async function openPage(lab: Lab) {
  const grant = 'token create --key cluster/signing-key.pem --role admin --subject page';
  const contents = `import { connect } from 'kimberlite/client';
    const token = ${JSON.stringify((await lab.kimberlite(...grant.split(' '))).trim())};
    window.ready = connect({ endpoints: [location.origin.replace('http', 'ws')], token });`;
  const { outputFiles } = await build({ stdin: { contents, resolveDir: repository }, bundle: true, write: false });
  const browser = new Browser();
  cleanUp(() => browser.stop());
  await browser.start();
  const { page } = await browser.visit(`http://${domain}/greeting`, 'body');
  expect(page.url()).toBe(`https://${domain}/greeting`);
  const dialled = new Set<string>();
  page.on('websocket', (socket) => dialled.add(new URL(socket.url()).origin));
  await page.evaluate(outputFiles[0].text);
  let id = 1;
  const write = () =>
    page.evaluate(`ready.then((db) => db.createTenant({ tenantId: ${++id}, name: 't${id}' }, { timeoutMs: 120000 }))`);
  return { write, dialled };
}

test('a browser works through the loss of each host, and a renewal with one down', { timeout: 900_000 }, async () => {
  const lab = await labForTest();
  const acme = await lab.startAcme();
  const created = await lab.cli([...create, ...flagsOf(acme)]);
  expect(created).toMatchObject({ code: 0 });
  expect(created.out + created.err).toContain('accepting the terms of service');
  const first = await certificatesOf(lab, acme);
  const overIpv6 = `node -e "fetch('http://[::1]/a', { redirect: 'manual' }).then((r) => console.log(r.headers.get('location')))"`;
  expect(await lab.host('db-0').run(overIpv6)).toBe(`https://${domain}/a\n`);
  await deployApp(lab);
  const { write, dialled } = await openPage(lab);
  await write();

  for (const renews of [false, false, true]) {
    const host = lab.host(`db-${(await statusOf(lab)).primary}`);
    // Over the internet, no failed ARP request tells a browser that a host is gone.
    const hardware = (await host.run('cat /sys/class/net/eth0/address')).trim();
    await run(['ip', 'neighbour', 'replace', host.address, 'lladdr', hardware, 'dev', 'lab', 'nud', 'permanent']);
    cleanUp(() => attempt(['ip', 'neighbour', 'delete', host.address, 'dev', 'lab']));
    await host.powerOff();
    await write();
    if (renews) {
      const { out, err } = await lab.cli([...up, '--renew-certificates']);
      expect(out + err).toContain('The safe steps are done');
      await expect.poll(() => certificatesOf(lab, acme), patiently).not.toContain(first[0]);
    }
    await host.boot();
    await caughtUp(lab, 3);
  }
  await expect.poll(() => certificatesOf(lab, acme), patiently).toHaveLength(1);
  expect([issuedBy(acme), ...dialled]).toEqual([2, `wss://${domain}`]);
});

test('a domain is added before its records exist, extended and removed', { timeout: 900_000 }, async () => {
  const lab = await labForTest();
  const acme = await lab.startAcme();
  const file = join(lab.directory, 'cluster/cluster.yaml');
  const setDomain = (line: string) => {
    writeFileSync(file, readFileSync(file, 'utf8').replace(/^domain:.*$/m, line));
    return lab.kimberlite(...up);
  };
  await lab.kimberlite(...create);
  await lab.pointDomainAt();
  const { code, out, err } = await lab.cli([...up, ...flagsOf(acme), '--acme-email=ops@app.example']);
  expect([code, out + err]).toEqual([1, expect.stringMatching(/has no address.*could not validate.*try again in/s)]);

  await lab.pointDomainAt('db-0', 'db-1', 'db-2');
  await lab.kimberlite(...up);
  expect(await certificatesOf(lab, acme)).toHaveLength(1);
  await setDomain(`domain: [${domain}, db-1]`);
  expect([(await certificatesOf(lab, acme, 'db-1')).length, issuedBy(acme)]).toEqual([1, 2]);

  await setDomain('');
  await expect(certificatesOf(lab, acme)).rejects.toThrow('ECONNREFUSED');
  expect(await lab.host('db-0').run('systemctl show -P AmbientCapabilities kimberlite')).toBe('\n');
});
