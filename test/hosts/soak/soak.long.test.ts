// Runs only with TEST_SOAK_MINUTES; see "The soak" in ../README.md.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { Application } from '../../e2e/application/application.ts';
import { startServices } from '../../e2e/application/services.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { repository } from '../../support/files.ts';
import { accessOf, statusOf } from '../access.ts';
import { type Lab, labForTest, workstation } from '../lab/lab.ts';
import { firstUp } from '../production.ts';
import { installHeapProbes } from './heap-probe.ts';
import { Ledger } from './ledger.ts';
import { addOffice } from './office.ts';
import { Report } from './report.ts';
import { Resources } from './resources.ts';
import { cluster, compareHashes, Rotation, type Stage } from './rotation.ts';
import { User } from './user.ts';

const minutes = Number(process.env['TEST_SOAK_MINUTES'] ?? 0);
const directory = process.env['TEST_SOAK_OUT'] ?? join(repository, 'node_modules/.cache/soak');
const durationMs = minutes * 60_000;
/** Allows for the setup and the last checks. */
const timeout = durationMs + 1_800_000;

const replicas = [0, 1, 2];
const userCount = 8;
const invoiceEveryMs = 5000;
/** A short run has less time between the ten steps of the rotation. */
const stepEveryMs = Math.min(90_000, durationMs / 10);
const sampleEveryMs = Math.min(25_000, stepEveryMs);
const auditEveryMs = 30_000;
/** Longer than the time between two faults, so that each write has to survive one before it is checked. */
const auditAgeMs = 200_000;

// At this rate of writes, the default cache, history and window of keys would still be filling when the soak ends.
const settings = ['--set', 'checkpointInterval=1024', '--set', `cacheBytes=${16 * 2 ** 20}`];
const retainBytes = 2 ** 20;
const idempotencyWindow = 4096;

async function goLive(report: Report): Promise<Stage & { readonly ledger: Ledger }> {
  const lab = await labForTest();
  const [app, acme, bucket, services] = await Promise.all([
    Application.create(lab.directory),
    lab.startAcme(),
    lab.startBucket(),
    startServices(workstation),
    ...lab.hosts.map(installHeapProbes),
  ]);
  addOffice(app);
  lab.directory = app.path;
  lab.bin = join(app.path, 'node_modules/.bin/kimberlite');
  report.log(await lab.kimberlite(...firstUp(acme, bucket), ...settings));
  const db = await connect(accessOf(lab));
  cleanUp(() => db.close());
  const ledger = new Ledger(db.tenant(1), report);
  const secrets = Object.entries({ ...services.env, PAY_URL: await ledger.startProvider() });
  writeFileSync(join(app.path, 'production.env'), secrets.map((pair) => pair.join('=')).join('\n'));
  await lab.kimberlite('env', 'set', '--from', 'production.env');
  report.log(await lab.kimberlite('deploy', ...cluster));
  await db.exec({ type: 'SetRetention', tenantId: 1, retainBytes });
  await db.exec({ type: 'SetQuota', tenantId: 1, idempotencyWindow });

  const site = { ca: acme.root, hosts: lab.hosts.map(({ name }) => name), services, ledger, report };
  const users = Array.from({ length: userCount }, (_, index) => new User(site, index));
  await Promise.all(users.map((user) => user.signUp()));
  return { lab, app, report, users, ledger };
}

/** Runs `work` at a fixed rate for the soak's duration. After a slow run, it does not make up for the missed ones. */
async function repeat(everyMs: number, work: () => Promise<unknown>, delayMs = 0): Promise<void> {
  const startMs = performance.now();
  for (let dueMs = delayMs; dueMs < durationMs;) {
    await sleep(Math.max(0, startMs + dueMs - performance.now()));
    await work();
    const missed = Math.floor((performance.now() - startMs - dueMs) / everyMs);
    dueMs += Math.max(1, missed) * everyMs;
  }
}

async function verifyArchive(lab: Lab): Promise<void> {
  const position = Math.max(...(await statusOf(lab)).replicas.map((row) => row.position));
  let verdict = { position: 0 };
  const verify = async () => (verdict = JSON.parse(await lab.kimberlite('verify', '--json', ...cluster))).position;
  await expect.poll(verify, { timeout: 600_000, interval: 1000 }).toBeGreaterThanOrEqual(position);
  expect(verdict).toMatchObject({ ok: true, gaps: [] });
}

test.skipIf(minutes === 0)('deploys and faults lose nothing, and resources level off', { timeout }, async () => {
  const report = new Report(directory);
  report.log('setting up');
  const stage = await goLive(report);
  const { lab, ledger, users } = stage;
  const resources = new Resources(lab, report);
  const rotation = new Rotation(stage, stepEveryMs / 4);
  const saveJournals = () =>
    Promise.allSettled(lab.hosts.map(async (host) => report.write(`${host.name}.log`, await host.journal())));

  report.log(`soaking for ${minutes} minutes`);
  await Promise.all([
    ...users.map((user, index) =>
      repeat(invoiceEveryMs, () => user.work(users[index === 0 ? 2 : 0]), (index * invoiceEveryMs) / userCount),
    ),
    ...replicas.map((replica) => repeat(sampleEveryMs, () => resources.sample(replica))),
    repeat(auditEveryMs, () => report.call('audit', () => ledger.audit(auditAgeMs))),
    repeat(stepEveryMs, () => rotation.next().then(saveJournals), stepEveryMs / 4),
  ]);

  const means = ['Means by quarter:', ...replicas.flatMap((replica) => resources.judge(replica, minutes))].join('\n');
  report.log(means);
  const patiently = { timeout: 120_000, interval: 1000 };
  await report.step('settle', () => expect.poll(() => ledger.isSettled(), patiently).toBe(true));
  await report.step('last audit', () => ledger.close());
  await report.step('compare hashes', () => compareHashes(stage));
  await report.step('status', async () => report.log(await lab.kimberlite('status', ...cluster)));
  await report.step('verify the archive', () => verifyArchive(lab));
  await saveJournals();

  const headline = `${report.problems.size === 0 ? 'PASSED' : 'FAILED'} after ${minutes} minutes`;
  const verdict = [headline, ...report.problems, means, JSON.stringify(report.counts, null, 2)].join('\n');
  report.append('verdict.txt', verdict);
  console.log(verdict);
  expect([...report.problems]).toEqual([]);
});
