import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { issueCertificate } from '@kimberlite/auth/certificates';
import { expect, test } from 'vitest';
import { startCli } from '../support/cli.ts';
import { until } from '../support/wait.ts';
import { failureTimeoutMs, httpsGet, statusOf } from './access.ts';
import { deployApp } from './app.ts';
import { type Lab, labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';
import { firstUp, site } from './production.ts';

const up = ['cluster', 'up'];
const create = [...up, '--hosts', 'db-0,db-1,db-2', '--set', `failureTimeoutMs=${failureTimeoutMs}`];
const timeout = 900_000;

const fileOf = (lab: Lab, name: string): string => join(lab.directory, 'cluster', name);
const onAll = (lab: Lab, script: string) => Promise.all(lab.hosts.map((host) => host.run(script)));
const pidsOf = (lab: Lab) => onAll(lab, 'systemctl show --value -p MainPID kimberlite');

function setSettings(lab: Lab, settings: Record<string, unknown>): void {
  const spec = { hosts: ['db-0', 'db-1', 'db-2'], settings: { failureTimeoutMs, ...settings } };
  writeFileSync(fileOf(lab, 'cluster.yaml'), JSON.stringify(spec));
}

/** Repeats a command until it completes, and kills it each time that it begins a new step. Returns those steps. */
async function killAtEachStep(lab: Lab, args: readonly string[], awaitMoment: (step: string) => Promise<unknown>) {
  const seen = new Set<string>();
  for (;;) {
    const run = startCli(args, { cwd: lab.directory, env: lab.env });
    const begun = () =>
      [...run.out.matchAll(/^\[\d+\] ([^(\n]*)/gm)]
        .map(([, title]) => title.trim())
        .filter((title) => !seen.has(title));
    await until('a step begins', () => begun().length > 0 || run.child.exitCode !== null, timeout);
    const steps = begun();
    if (steps.length > 0) await Promise.race([awaitMoment(steps[0]), run.ended]);
    for (const step of steps) seen.add(step);
    if (run.child.exitCode !== null) {
      expect((await run.ended).code, run.out + run.err).toBe(0);
      return [...seen];
    }
    run.signalGroup('SIGKILL');
    await run.ended;
  }
}

test('up survives a kill at each step, and a second run beside it', { timeout }, async () => {
  const lab = await labForTest();
  const steps = await killAtEachStep(lab, create, (step) => sleep(step.startsWith('record') ? 0 : 700));
  expect(steps.join('\n')).toMatch(/install[^]*format[^]*record[^]*start/);
  const load = await CheckedLoad.start(lab);

  setSettings(lab, { clientsMax: 1000 });
  const written = (step: string) => {
    const path = lab.host(step.split(':')[0]).path('/etc/kimberlite/node.yaml');
    return until('the file is written', () => readFileSync(path, 'utf8').includes('clientsMax'), timeout);
  };
  const before = await pidsOf(lab);
  await load.planned('killed restarts', () => killAtEachStep(lab, up, written));
  for (const [index, pid] of (await pidsOf(lab)).entries()) expect(pid).not.toBe(before[index]);

  setSettings(lab, { clientsMax: 2000 });
  const both = await load.planned('two at once', () => Promise.all([lab.cli(up), lab.cli(up)]));
  expect(both.map(({ code }) => code).sort()).toEqual([0, 1]);
  expect(both.map(({ err }) => err).join('')).toContain('Another command is changing the cluster');
  expect(await load.planned('nothing to do', () => lab.kimberlite(...up))).toContain('Nothing to do');
  await load.finish();
});

test('a creation with a domain and a backup survives a kill at each step', { timeout }, async () => {
  const lab = await labForTest();
  const [acme, bucket] = await Promise.all([lab.startAcme(), lab.startBucket()]);
  const steps = await killAtEachStep(lab, firstUp(acme, bucket), () => sleep(100));
  console.log(`killed at:\n${steps.join('\n')}`);
  expect(steps.join('\n')).toContain('start kimberlite-archiver');
  await deployApp(lab);
  expect(await httpsGet(`${site}greeting`, acme.root)).toBe('none');
  const load = await CheckedLoad.start(lab);
  expect(await load.planned('nothing to do', () => lab.kimberlite(...up))).toContain('Nothing to do');
  await load.finish();
  await load.checkArchive('--cluster', 'cluster');
});

test('up takes back bad changes, and distributes new credentials', { timeout }, async () => {
  const lab = await labForTest();
  await lab.kimberlite(...create);
  expect(String(execFileSync('sh', ['-c', 'git init -q && git status -s'], { cwd: lab.directory }))).toBe('');
  cpSync(fileOf(lab, ''), join(lab.directory, 'old'), { recursive: true });
  const load = await CheckedLoad.start(lab);

  const configs = await onAll(lab, 'cat /etc/kimberlite/node.yaml');
  setSettings(lab, { authKeys: 'missing.pem' });
  expect((await lab.cli(up)).err).toContain('would not accept its new files');
  // The port is free, but the node's user may not open it.
  setSettings(lab, { admin: '0.0.0.0:999' });
  expect((await load.planned('a bad port', () => lab.cli(up))).err).toContain('former files again, and runs with them');
  expect(await onAll(lab, 'cat /etc/kimberlite/node.yaml')).toEqual(configs);
  expect((await lab.cli([...up, '--cluster', 'old'])).err).toContain('is out of date');
  expect((await lab.cli([...create, '--cluster', 'lost'])).code).toBe(1);
  await load.finish();

  const pids = await pidsOf(lab);
  setSettings(lab, { logLevel: 'warn' });
  for (let step = 1; step <= 4; step++) {
    for (const kind of ['ca', 'signing-key']) {
      // The load has only just used the old signing key.
      const out = await lab.kimberlite('rotate', kind, '--dir', 'cluster', ...(kind === 'ca' ? [] : ['--cut-off']));
      expect(out).toContain(step === 4 ? 'The rotation is complete' : 'kimberlite cluster up');
    }
    await lab.kimberlite(...up);
  }
  expect(await pidsOf(lab)).toEqual(pids);
});

test('up renews expired certificates, also through ssh alone', { timeout }, async () => {
  const lab = await labForTest();
  await lab.kimberlite(...create);
  const { cluster } = await statusOf(lab);
  const [cert, key] = ['ca.pem', 'ca-key.pem'].map((name) => readFileSync(fileOf(lab, name), 'utf8'));
  for (const [replica, host] of lab.hosts.entries()) {
    const pair = await issueCertificate({ authority: { cert, key }, cluster, hosts: [host.name], days: 10 / 86_400 });
    for (const directory of [fileOf(lab, ''), host.path('/etc/kimberlite')]) {
      writeFileSync(join(directory, `node-${replica}-key.pem`), pair.key);
      writeFileSync(join(directory, `node-${replica}.pem`), pair.cert);
    }
  }
  await expect.poll(async () => (await statusOf(lab)).cluster, { timeout: 60_000, interval: 1000 }).toBeNull();
  await lab.host('db-2').run('systemctl restart kimberlite || true');

  // The workstation of the lab loses its way to the nodes' ports.
  const rule = (verb: string) =>
    execFileSync('ip', ['rule', verb, 'to', '10.77.0.0/24', 'dport', '7001-7030', 'prohibit']);
  rule('add');
  try {
    setSettings(lab, { clientsMax: 1000 });
    await lab.kimberlite(...up);
    expect((await statusOf(lab)).cluster).toBeNull();
  } finally {
    rule('del');
  }
  expect((await statusOf(lab)).canLose).toBe(1);
});
