import { once } from 'node:events';
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { expect, test } from 'vitest';
import { Application } from '../e2e/application/application.ts';
import { Journey } from '../e2e/application/journey.ts';
import { startServices } from '../e2e/application/services.ts';
import { requireBrowser } from '../support/browser.ts';
import { accessOf, caughtUp, httpsGet, statusOf } from './access.ts';
import type { Acme } from './lab/acme.ts';
import { domain, type Lab, labForTest, workstation } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';
import { listHosts } from './operator.ts';
import { archivingHost, firstUp, site } from './production.ts';

interface Story {
  readonly lab: Lab;
  readonly acme: Acme;
  readonly journey: Journey;
  readonly load: CheckedLoad;
}

const cluster = ['--cluster', 'cluster'];

/** Runs a command, and prints what the operator sees and how long it took. */
async function operate(lab: Lab, ...args: readonly string[]): Promise<void> {
  const startMs = performance.now();
  const { code, out, err } = await lab.cli(args);
  console.log(`$ kimberlite ${args.join(' ')}\n${out}${err}(${((performance.now() - startMs) / 1000).toFixed(1)} s)`);
  expect(code, err).toBe(0);
}

/** A step in which neither the load nor Ada's tab may see a failure. */
const planned = ({ lab, load, journey }: Story, name: string, ...args: readonly string[]) =>
  load.planned(name, () => journey.during(operate(lab, ...args)));

/** The public and the private certificate of each running node. Rejects if one is not trusted. */
async function certificatesOf({ lab, acme }: Story): Promise<string[]> {
  const { endpoints, tls } = accessOf(lab);
  const targets = endpoints
    .map((endpoint) => new URL(endpoint))
    .filter(({ hostname }) => lab.host(hostname).isOn)
    .flatMap(({ hostname: host, port }) => [
      { host, port: 443, servername: domain, ca: acme.root },
      { host, port: Number(port), ca: tls.ca() },
    ]);
  return Promise.all(
    targets.map(async (target) => {
      const socket = connect(target);
      await once(socket, 'secureConnect');
      const { serialNumber } = socket.getPeerCertificate();
      socket.destroy();
      return serialNumber;
    }),
  );
}

async function goLive(): Promise<Story> {
  const lab = await labForTest();
  const [app, acme, bucket] = await Promise.all([
    Application.create(lab.directory),
    lab.startAcme(),
    lab.startBucket(),
  ]);
  lab.directory = app.path;
  lab.bin = join(app.path, 'node_modules/.bin/kimberlite');
  await operate(lab, ...firstUp(acme, bucket));
  await operate(lab, 'deploy', ...cluster);
  expect(await httpsGet(site, acme.root)).toContain('Invoices');
  await archivingHost(lab);
  // From here on, only the cluster's directory has the bucket's credentials.
  for (const name of Object.keys(bucket.env)) delete lab.env[name];

  const services = await startServices(workstation);
  writeFileSync(
    join(app.path, 'production.env'),
    Object.entries(services.env)
      .map((pair) => pair.join('='))
      .join('\n'),
  );
  await operate(lab, 'env', 'set', '--from', 'production.env');
  await operate(lab, 'status', ...cluster);
  const journey = await Journey.begin(site, services);
  await journey.check('live', 1);
  const load = await CheckedLoad.start(lab, {
    query: (db) => db.tenant(1).functions().version({}),
    page: () => httpsGet(site, acme.root),
    // The pause keeps the calls below better-auth's rate limit.
    route: () => Promise.all([httpsGet(`${site}api/auth/ok`, acme.root), sleep(200)]),
  });
  return { lab, acme, journey, load };
}

async function renewWithOneHostDown(story: Story): Promise<void> {
  const { lab, load, journey } = story;
  const former = await certificatesOf(story);
  const unrenewed = async () => (await certificatesOf(story)).filter((serial) => former.includes(serial));
  const host = lab.host(`db-${(await statusOf(lab)).primary}`);
  await load.unplanned("cut the primary's power", () => host.powerOff());
  const renew = () => journey.during(lab.cli(['cluster', 'up', '--renew-certificates']));
  expect
    .soft(await load.planned('renew the certificates', renew))
    .toMatchObject({ code: 1, err: expect.stringMatching(`The safe steps are done.*\\s+Cannot reach ${host.name}`) });
  expect.soft(await unrenewed()).toEqual([]);
  await load.planned('boot the host', () => host.boot().then(() => caughtUp(lab, 3)));
  await planned(story, 'bring it up to date', 'cluster', 'up');
  expect.soft(await unrenewed()).toEqual([]);
}

/** Adds empty hosts, and makes all that are on the cluster's. The domain names a host only once it serves. */
async function addHosts(story: Story, step: string, ...added: readonly string[]): Promise<void> {
  const { lab } = story;
  for (const name of added) await lab.add(name);
  const names = lab.hosts.map(({ name }) => name);
  listHosts(lab, ...names);
  await planned(story, step, 'cluster', 'up', '--yes');
  await lab.pointDomainAt(...names);
  await caughtUp(lab, names.length);
  expect(await certificatesOf(story)).toHaveLength(2 * names.length);
}

async function loseEverything({ lab, journey, load }: Story): Promise<void> {
  for (const host of lab.hosts) await host.destroy();
  const elsewhere = join(lab.directory, '../elsewhere');
  cpSync(join(lab.directory, 'cluster'), join(elsewhere, 'cluster'), { recursive: true });
  rmSync(lab.directory, { recursive: true });
  lab.directory = elsewhere;
  lab.bin = join(elsewhere, '../installation/node_modules/.bin/kimberlite');
  const names = ['new-0', 'new-1', 'new-2'];
  for (const name of names) await lab.add(name);
  await lab.pointDomainAt(...names);

  await operate(lab, 'cluster', 'restore', '--hosts', names.join());
  await load.checkRows();
  await journey.comeBack(site);
  await operate(lab, 'work', 'release', ...cluster);
  await journey.check('restored', 1);
  await archivingHost(lab);
  await operate(lab, 'status', ...cluster);
}

test('an application goes live, outlasts changes and failures, and returns from its backup', async (context) => {
  requireBrowser(context);
  const story = await goLive();
  const { lab, load, journey } = story;

  await planned(story, 'rotate the sign-in secret', 'env', 'rotate-sign-in');
  await renewWithOneHostDown(story);
  const archiving = await archivingHost(lab);
  await load.unplanned('destroy the archiving host', () => archiving.destroy().then(() => archivingHost(lab)));
  await addHosts(story, 'replace it', 'db-3');
  await addHosts(story, 'grow to five', 'db-4', 'db-5');
  await journey.check('five-hosts', 1);
  await operate(lab, 'status', ...cluster);
  await load.finish();
  await load.checkArchive(...cluster);

  await loseEverything(story);
});
