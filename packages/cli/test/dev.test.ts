import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CliFailure } from '@kimberlite/tooling';
import picocolors from 'picocolors';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { lockDirectory } from '../../node/src/storage/directory-lock.ts';
import {
  nodeConfig,
  nodesOf,
  planStart,
  readCluster,
  requireStopped,
  wipe,
  wipeUnfinished,
  writeCluster,
} from '../src/dev/layout.ts';
import { takeLock } from '../src/dev/lock.ts';
import { showLine } from '../src/dev/node-lines.ts';
import { countSignals } from '../src/dev/stop-signals.ts';
import { run } from './harness.ts';

let root = '';
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'kimberlite-dev-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

const cluster = { clusterId: 'ab'.repeat(16), nodes: 3, basePort: 7001, formatted: true };
const code = (work: () => unknown): string => {
  try {
    work();
    return 'none';
  } catch (error) {
    return error instanceof CliFailure ? error.report.code : String(error);
  }
};
const makeNodes = (...replicas: number[]): void => {
  for (const replica of replicas) {
    mkdirSync(join(root, `node-${replica}`));
    writeFileSync(join(root, `node-${replica}`, 'superblock'), '');
  }
};

describe('the data directory of dev', () => {
  it('a directory that does not exist, or is empty, is new', () => {
    expect(planStart(join(root, 'new'), undefined)).toEqual({ type: 'format' });
    expect(planStart(root, 5)).toEqual({ type: 'format' });
  });

  it('a complete cluster is started without formatting', () => {
    writeCluster(root, cluster);
    makeNodes(0, 1, 2);
    expect(planStart(root, undefined)).toEqual({ type: 'start', cluster });
    expect(planStart(root, 3)).toEqual({ type: 'start', cluster });
    expect(code(() => planStart(root, 5))).toBe('WrongNodeCount');
  });

  it('a node whose directory is missing is never formatted again', () => {
    writeCluster(root, cluster);
    makeNodes(0, 2);
    expect(code(() => planStart(root, undefined))).toBe('NodeDirectoryMissing');
    // A failed `recover` leaves an empty directory.
    mkdirSync(join(root, 'node-1'));
    expect(() => planStart(root, undefined)).toThrow(/recover/);
  });

  it('an interrupted first start is formatted again', () => {
    writeCluster(root, { ...cluster, formatted: false });
    makeNodes(0);
    expect(planStart(root, undefined)).toEqual({ type: 'format' });
  });

  it('a missing or damaged cluster.json is refused', () => {
    makeNodes(0);
    expect(code(() => planStart(root, undefined))).toBe('DataDirectoryDamaged');
    writeFileSync(join(root, 'cluster.json'), '{"clusterId": 3');
    expect(code(() => planStart(root, undefined))).toBe('DataDirectoryDamaged');
    writeFileSync(join(root, 'cluster.json'), JSON.stringify({ ...cluster, nodes: 4 }));
    expect(code(() => readCluster(root))).toBe('DataDirectoryDamaged');
  });

  it('a directory with foreign files is left unchanged', () => {
    writeFileSync(join(root, 'thesis.tex'), 'x');
    expect(code(() => planStart(root, undefined))).toBe('DataDirectoryForeign');
    expect(code(() => wipe(root))).toBe('DataDirectoryForeign');
    expect(readdirSync(root)).toEqual(['thesis.tex']);
  });

  it('--fresh deletes neither running nodes nor nodes with their own configuration', async () => {
    makeNodes(0);
    expect(code(() => wipe(root))).toBe('DataDirectoryDamaged');
    writeCluster(root, cluster);
    const lock = await lockDirectory(join(root, 'node-0'));
    await expect(requireStopped(root, false)).rejects.toThrow(/A node is running on .*node-0/);
    if (lock.ok) setTimeout(() => void lock.value.release(), 50);
    await requireStopped(root, true);
  });

  it('an unfinished cluster is deleted, and a formatted one is kept', () => {
    writeCluster(root, cluster);
    makeNodes(0);
    wipeUnfinished(root);
    expect(readdirSync(root)).toEqual(['cluster.json', 'node-0']);
    writeCluster(root, { ...cluster, formatted: false });
    wipeUnfinished(root);
    expect(readdirSync(root)).toEqual([]);
  });

  it('--fresh deletes all files of a dev cluster except the lock', () => {
    writeCluster(root, cluster);
    makeNodes(0, 1, 2);
    const lock = takeLock(root);
    wipe(root);
    expect(readdirSync(root)).toEqual(['dev.lock']);
    lock.release();
    expect(readdirSync(root)).toEqual([]);
  });
});

describe('the lock of a dev directory', () => {
  it('refuses a second owner while the first is running', () => {
    const lock = takeLock(root);
    expect(lock.stale).toBe(false);
    expect(code(() => takeLock(root))).toBe('DataDirectoryInUse');
    lock.release();
    takeLock(root).release();
  });

  it('removes a directory that stayed empty, and reports a file in its place', () => {
    const [made, full, file] = ['made', 'full', 'file'].map((name) => join(root, name)) as [string, string, string];
    takeLock(made).release();
    expect(readdirSync(root)).toEqual([]);
    const lock = takeLock(full);
    writeFileSync(join(full, 'cluster.json'), '');
    lock.release();
    expect(readdirSync(full)).toEqual(['cluster.json']);
    writeFileSync(file, '');
    expect(code(() => takeLock(file))).toBe('NotADirectory');
    expect(code(() => takeLock(join(file, 'below')))).toBe('NotADirectory');
  });

  it.each([
    ['a process that is gone', JSON.stringify({ pid: 2 ** 22 + 1, started: '1' })],
    ['a process that got the same number later', JSON.stringify({ pid: process.pid, started: '1' })],
    ['nonsense', '{'],
  ])('is not held by %s', (_, text) => {
    writeFileSync(join(root, 'dev.lock'), text);
    const lock = takeLock(root);
    expect(lock.stale).toBe(true);
    lock.release();
  });
});

it('a fork does not delete a cluster that another fork is preparing', async () => {
  writeCluster(root, { ...cluster, formatted: false });
  makeNodes(0);
  const lock = takeLock(root);
  const { err } = await run(['fork', join(root, 'nowhere'), '--data-dir', root, '--base-port', '21001']);
  expect(err).toContain('already running in');
  expect(readdirSync(root)).toEqual(['cluster.json', 'dev.lock', 'node-0']);
  lock.release();
});

describe('ports', () => {
  it('are P+i, P+10+i and P+20+i', () => {
    const nodes = nodesOf('/d', 8001, 3);
    expect(nodes.map(({ client, peer, admin }) => [client, peer, admin])).toEqual([
      [8001, 8011, 8021],
      [8002, 8012, 8022],
      [8003, 8013, 8023],
    ]);
    expect(nodes[1] === undefined ? null : nodeConfig(cluster, nodes[1], nodes)).toEqual({
      clusterId: cluster.clusterId,
      replica: 1,
      dataDir: join('/d', 'node-1'),
      client: '127.0.0.1:8002',
      peer: '127.0.0.1:8012',
      admin: '127.0.0.1:8022',
      replicas: ['127.0.0.1:8011', '127.0.0.1:8012', '127.0.0.1:8013'],
    });
  });
});

describe('signals', () => {
  const press = (...atMs: number[]): string[] => {
    const done: string[] = [];
    let now = 0;
    const handle = countSignals({ onStop: () => done.push('stop'), onKill: () => done.push('kill') }, () => now);
    for (now of atMs) handle();
    return done;
  };

  it('stop at the first, ignore its echo, kill at the third', () => {
    expect(press(0)).toEqual(['stop']);
    expect(press(0, 5)).toEqual(['stop']);
    expect(press(0, 5, 900)).toEqual(['stop', 'kill']);
  });

  it('kill at a second one that comes after the grace period', () => {
    expect(press(0, 5000)).toEqual(['stop', 'kill']);
  });
});

describe("a node's log line in the terminal of dev", () => {
  const colors = picocolors.createColors(false);
  const show = (text: string, levelMin = 40): string | null => showLine(1, text, { levelMin, colors });

  it('shows warnings and worse, with their fields', () => {
    expect(show('{"level":"warn","time":"t","replica":1,"pid":3,"msg":"slow","peer":2}')).toBe(
      'node 1 warn slow peer=2',
    );
    expect(show('{"level":"info","msg":"hello"}')).toBeNull();
    expect(show('{"level":"info","msg":"hello"}', 0)).toBe('node 1 info hello');
  });

  it('shows epoch and view apart', () => {
    const text = '{"level":"warn","msg":"slow","epoch":5,"viewInEpoch":2,"view":50000000002}';
    expect(show(text)).toBe('node 1 warn slow epoch=5 view=2');
  });

  it('passes on other text, and drops empty lines', () => {
    expect(show('Error: boom')).toBe('node 1 Error: boom');
    expect(show('{broken')).toBe('node 1 {broken');
    expect(show('  ')).toBeNull();
  });
});
