import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { bin, cli, cliInProcess } from '../../support/cli.ts';
import { type DevCluster, startDev, upLine } from '../../support/dev.ts';
import { directoryForTest, repository, temporaryDirectory } from '../../support/files.ts';
import { freeBasePort, freePort, portIsFree, portsOf } from '../../support/ports.ts';
import { isAlive, TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';

// However a dev cluster stops, it leaves no process and no busy port. The tests share one data directory, and the
// cluster that one test restarts serves the next.

vi.setConfig({ testTimeout: 180_000 });

const directory = temporaryDirectory();
const data = join(directory.path, 'data');
const basePort = await freeBasePort();
const place = ['--data-dir', data, '--base-port', String(basePort)];
const endpoint = `ws://127.0.0.1:${basePort}`;
let current: DevCluster | undefined;
/** The tenants that the data directory must hold. */
let tenants: { readonly tenantId: number; readonly name: string }[] = [];

afterAll(async () => {
  await current?.stop();
  directory.remove();
});

async function restart(...flags: string[]): Promise<DevCluster> {
  await current?.stop();
  current = await startDev(data, basePort, flags);
  return current;
}

/** Returns a running cluster that has just acknowledged a write. */
async function runningWithData(): Promise<DevCluster> {
  const { exitCode, signalCode } = current?.process.child ?? {};
  const dev = current !== undefined && exitCode === null && signalCode === null ? current : await restart();
  const tenant = { tenantId: tenants.length + 1, name: `kept ${tenants.length + 1}` };
  await using db = await connect({ endpoints: dev.endpoints.split(',') });
  await db.createTenant(tenant);
  tenants.push(tenant);
  return dev;
}

async function expectDataAfterRestart(...flags: string[]): Promise<void> {
  const dev = await restart(...flags);
  await using db = await connect({ endpoints: dev.endpoints.split(',') });
  expect((await db.query({ tenantId: 0, table: '$tenants' })).rows).toMatchObject(tenants);
}

async function status(endpoints = endpoint): Promise<{ primary: number; replicas: { pid: number }[] }> {
  return JSON.parse((await cliInProcess(['status', '--json', '--endpoints', endpoints])).out);
}

const nodePids = async (endpoints?: string): Promise<number[]> =>
  (await status(endpoints)).replicas.map(({ pid }) => pid);

async function expectNothingLeft(pids: readonly number[]): Promise<void> {
  await until('every node has exited', () => pids.every((pid) => !isAlive(pid)), 20_000);
  const free = await Promise.all(portsOf(basePort, 3).map(portIsFree));
  expect(free.every(Boolean)).toBe(true);
}

describe('dev stops and keeps its data', () => {
  it('on Ctrl-C, and ignores the second signal that npm forwards', async () => {
    const dev = await runningWithData();
    const pids = await nodePids();
    dev.process.signalGroup('SIGINT');
    dev.process.child.kill('SIGINT');
    expect(await dev.process.ended).toEqual({ code: 0, signal: null });
    expect(dev.process.err).toContain('Stopped.');
    expect(dev.process.err).not.toContain('at once');
    await expectNothingLeft(pids);
    await expectDataAfterRestart();
  });

  it('at once on a third signal', async () => {
    const dev = await runningWithData();
    const pids = await nodePids();
    for (const pid of pids) process.kill(pid, 'SIGSTOP'); // Paused nodes cannot stop by themselves.
    for (let press = 0; press < 3; press++) {
      dev.process.child.kill('SIGINT');
      await new Promise((resolve) => setTimeout(resolve, 100)); // Signals that are pending together count once.
    }
    expect((await dev.process.ended).signal).toBeNull();
    expect(dev.process.err).toContain('at once');
    await expectNothingLeft(pids);
    await expectDataAfterRestart();
  });

  it('on SIGKILL, which the nodes notice by themselves', async () => {
    const dev = await runningWithData();
    const pids = await nodePids();
    await dev.process.kill();
    await expectNothingLeft(pids);
    await expectDataAfterRestart();
  });
});

describe('dev on an existing directory', () => {
  it('refuses a different number of nodes, and names recover instead of formatting a missing node', async () => {
    await (await runningWithData()).stop();
    const five = await cli(['dev', '--nodes', '5', ...place]);
    expect(five.code).toBe(1);
    expect(five.err).toContain('has 3 nodes');

    renameSync(join(data, 'node-1'), join(directory.path, 'lost'));
    const refused = await cli(['dev', ...place]);
    expect(refused.code).toBe(1);
    expect(refused.err).toMatch(/node 1 is missing.*recover/s);
    expect(existsSync(join(data, 'node-1'))).toBe(false);
    renameSync(join(directory.path, 'lost'), join(data, 'node-1'));
    await expectDataAfterRestart();
  });

  it('with --fresh, deletes its own data but refuses a directory with other files', async () => {
    await (await runningWithData()).stop();
    const other = await cli(['dev', '--fresh', '--data-dir', directory.path, '--base-port', String(basePort)]);
    expect(other.code).toBe(1);
    expect(other.err).toContain('deletes nothing there');
    expect(readdirSync(data)).toContain('node-0');
    const before = readFileSync(join(data, 'cluster.json'), 'utf8');
    tenants = [];
    await expectDataAfterRestart('--fresh');
    expect(readFileSync(join(data, 'cluster.json'), 'utf8')).not.toBe(before);
  });

  it('with --no-restart, leaves a dead node down and exits when all are down', async () => {
    const dev = await restart('--no-restart');
    const pids = await nodePids();
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    expect((await dev.process.ended).code).toBe(1);
    expect(dev.process.err).toContain('stays down');
    await expectNothingLeft(pids);
  });
});

describe('npm start stops without an npm error', () => {
  async function npmStart(): Promise<TestProcess> {
    await current?.stop();
    const npm = new TestProcess('npm', ['start', '--', ...place]);
    cleanUp(() => npm.kill('SIGTERM'));
    await npm.prints(upLine);
    return npm;
  }

  it('on SIGTERM to npm', async () => {
    const npm = await npmStart();
    const pids = await nodePids();
    await npm.kill('SIGTERM');
    expect(npm.out + npm.err).not.toContain('ELIFECYCLE');
    await expectNothingLeft(pids);
  });

  it('on Ctrl-C', async () => {
    const npm = await npmStart();
    const pids = await nodePids();
    npm.signalGroup('SIGINT');
    const { code } = await npm.ended;
    expect(npm.out + npm.err).not.toMatch(/ELIFECYCLE|npm error/);
    expect(code).toBe(0);
    await expectNothingLeft(pids);
  });
});

// This changes the membership, so it is the last test on the shared directory.
it('dev does not restart a node that was removed from the cluster', async () => {
  const dev = await restart();
  // The primary cannot be removed, and any node may have won the first view change.
  const backup = (await status()).primary === 2 ? 1 : 2;
  const removed = await cli(['member', 'remove', String(backup), '--endpoints', dev.endpoints]);
  expect([removed.code, removed.err]).toEqual([0, '']);
  await until('its process has ended', async () => portIsFree(basePort + backup), 30_000);
  // The supervisor's next message must be about another node.
  const [first = 0] = await nodePids(dev.endpoints);
  process.kill(first, 'SIGKILL');
  await until('a node is restarted', () => dev.process.err.includes('starting it again'), 30_000);
  expect(`${dev.process.out}${dev.process.err}`).not.toContain(`node ${backup} ended`);
  await dev.stop();
});

it('a node stops if its parent exits while the node is still loading', async () => {
  const node = [
    ...['--cluster-id', 'c'.repeat(32), '--replica', '0', '--data-dir', directoryForTest()],
    ...['--replicas', `127.0.0.1:${await freePort()}`, '--client', '127.0.0.1:0', '--admin', '127.0.0.1:0'],
  ];
  expect((await cli(['format', ...node])).code).toBe(0);
  const child = fork(bin, ['start', ...node], { stdio: 'ignore' });
  child.disconnect();
  const [code] = (await once(child, 'exit')) as [number | null];
  expect(code).toBe(0);
});

it('a checkout resolves the SDK and the CLI by name', () => {
  expect(existsSync(join(repository, 'node_modules/@kimberlite/client/dist/index.js'))).toBe(true);
  expect(existsSync(join(repository, 'node_modules/.bin/kimberlite'))).toBe(true);
});
