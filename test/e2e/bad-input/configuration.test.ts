import { spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { cli, type CliOptions, startCli } from '../../support/cli.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { freeBasePort, freePort, freePorts } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';

// Mistakes in a node's setup. Each is refused with a message that names the fix, and changes no existing file.

const { path: root, remove } = temporaryDirectory();
/** A command that should be refused may start a node instead, which never ends by itself. */
const run = (args: readonly string[], options?: CliOptions) => cli(args, { timeoutMs: 40_000, ...options });
const clusterId = 'a'.repeat(32);
let ports: number[] = [];

interface Keys {
  readonly [key: string]: unknown;
}

function keys(changes: Keys = {}): Keys {
  const [client, peer, admin, second, third] = ports;
  return {
    clusterId,
    replica: 0,
    dataDir: join(root, 'node-0'),
    client: `127.0.0.1:${client}`,
    peer: `127.0.0.1:${peer}`,
    admin: `127.0.0.1:${admin}`,
    replicas: [`127.0.0.1:${peer}`, `127.0.0.1:${second}`, `127.0.0.1:${third}`],
    ...changes,
  };
}

let files = 0;
function configFile(changes: Keys = {}): string {
  const file = join(root, `config-${files++}.json`);
  writeFileSync(file, JSON.stringify(keys(changes)));
  return file;
}

/** A hash of each file, to check that a directory is unchanged. */
const contents = (directory: string): Record<string, string> =>
  Object.fromEntries(readdirSync(directory).map((name) => [name, hash('sha1', readFileSync(join(directory, name)))]));

beforeAll(async () => {
  ports = await freePorts(5);
  const formatted = await run(['format', '--config', configFile()]);
  expect(formatted).toMatchObject({ code: 0 });
});
afterAll(remove);

describe('a node refuses a configuration with', () => {
  const own = () => `127.0.0.1:${ports[1]}`;
  const cases: readonly (readonly [string, () => Keys, RegExp])[] = [
    [
      'two replicas at one address',
      () => ({ replicas: [own(), own(), '127.0.0.1:9'] }),
      /replicas\[1\].*which replica 0 already uses.*\n?.*different peer address/s,
    ],
    ['a replica number that is not in the list', () => ({ replica: 3 }), /replica.*is 3.*0 to 2/s],
    ['a peer address that is not its own entry', () => ({ replica: 1 }), /if this is not node 1\./],
    [
      'one port for two purposes',
      () => ({ admin: `127.0.0.1:${ports[0]}` }),
      /`client` already uses.*three different ports/s,
    ],
    ['a mistyped key', () => ({ datadir: 'x' }), /Did you mean "dataDir"/],
    ['an invalid cluster id', () => ({ clusterId: 'my cluster' }), /clusterId.*32 hex digits/s],
    ['a replica number as text', () => ({ replica: 'zero' }), /replica/],
    ['no data directory', () => ({ dataDir: undefined }), /dataDir.*--data-dir.*KIMBERLITE_DATA_DIR/s],
    ['an address without a port', () => ({ client: '127.0.0.1' }), /client.*host:port/s],
    ['a port beyond 65535', () => ({ client: '127.0.0.1:70000' }), /client/],
    [
      'seven replicas',
      () => ({ replicas: Array.from({ length: 7 }, (_, i) => (i === 0 ? own() : `127.0.0.1:${i}`)) }),
      /at most 6/,
    ],
  ];
  test.each(cases)('%s', async (_name, changes, text) => {
    const started = await run(['start', '--config', configFile(changes())]);
    expect(started.code).not.toBe(0);
    expect(started.err).toMatch(text);
  });

  test('several mistakes, which config check names together', async () => {
    const file = configFile({ clusterId: 'my cluster', datadir: 'x', client: 'nowhere' });
    const { code, out, err } = await run(['config', 'check', file]);
    expect(code).not.toBe(0);
    for (const text of [/clusterId/, /Did you mean "dataDir"/, /client/]) expect(out + err).toMatch(text);
  });

  test('a missing file or invalid YAML', async () => {
    const missing = await run(['start', '--config', join(root, 'nowhere.yaml')]);
    expect(missing.code).not.toBe(0);
    expect(missing.err).toMatch(/nowhere\.yaml/);
    const file = join(root, 'broken.yaml');
    writeFileSync(file, 'replicas: [a, b\n  : c');
    const broken = await run(['start', '--config', file]);
    expect(broken.code).not.toBe(0);
    expect(broken.err).toMatch(/broken\.yaml/);
  });
});

describe('a node refuses a data directory', () => {
  test('that is missing', async () => {
    const { code, err } = await run(['start', '--config', configFile({ dataDir: join(root, 'nothing') })]);
    expect(code).toBe(1);
    expect(err).toMatch(/nothing does not exist.*kimberlite format/s);
    expect(existsSync(join(root, 'nothing'))).toBe(false);
  });

  test('that is not formatted', async () => {
    const dataDir = join(root, 'empty');
    mkdirSync(dataDir);
    const { code, err } = await run(['start', '--config', configFile({ dataDir })]);
    expect(code).toBe(1);
    expect(err).toMatch(/kimberlite format/);
    expect(readdirSync(dataDir)).toEqual([]);
  });

  test('of another cluster', async () => {
    const before = contents(join(root, 'node-0'));
    const { code, err } = await run(['start', '--config', configFile({ clusterId: 'b'.repeat(32) })]);
    expect(code).toBe(1);
    expect(err).toMatch(new RegExp(`belongs to cluster ${clusterId}.*Check clusterId and dataDir`, 's'));
    expect(contents(join(root, 'node-0'))).toEqual(before);
  });

  test('of another replica', async () => {
    const [, peer, , second, third] = ports;
    const replicas = [second, peer, third].map((port) => `127.0.0.1:${port}`);
    const before = contents(join(root, 'node-0'));
    const { code, err } = await run(['start', '--config', configFile({ replica: 1, replicas })]);
    expect(code).toBe(1);
    expect(err).toMatch(/belongs to replica 0.*Check replica and dataDir/s);
    expect(contents(join(root, 'node-0'))).toEqual(before);
  });

  test('that is already formatted, when asked to format it', async () => {
    const before = contents(join(root, 'node-0'));
    const { code, err } = await run(['format', '--config', configFile()]);
    expect(code).toBe(1);
    expect(err).toMatch(/already formatted/);
    expect(contents(join(root, 'node-0'))).toEqual(before);
  });

  test('without a superblock', async () => {
    const dataDir = join(root, 'headless');
    cpSync(join(root, 'node-0'), dataDir, { recursive: true });
    rmSync(join(dataDir, 'superblock'));
    const { code, err } = await run(['start', '--config', configFile({ dataDir })]);
    expect(code).toBe(1);
    expect(err).toMatch(/superblock/);
  });

  test('with a truncated segment', async () => {
    const dataDir = join(root, 'short');
    cpSync(join(root, 'node-0'), dataDir, { recursive: true });
    const name = readdirSync(dataDir).find((file) => file.startsWith('segment')) ?? '';
    writeFileSync(join(dataDir, name), readFileSync(join(dataDir, name)).subarray(0, 8192));
    const { code, err } = await run(['start', '--config', configFile({ dataDir })]);
    expect(code).toBe(1);
    expect(err).toMatch(new RegExp(`${name} has 8192 bytes and should have \\d+`));
  });

  test('whose path is a file or lies below one', async () => {
    const file = join(root, 'a-file');
    writeFileSync(file, 'not a directory');
    for (const command of ['start', 'format']) {
      const instead = await run([command, '--config', configFile({ dataDir: file })]);
      expect(instead.code).toBe(1);
      expect(instead.err).toMatch(/a-file/);
      expect(instead.err).not.toMatch(/\n\s+at /);
      const below = await run([command, '--config', configFile({ dataDir: join(file, 'node') })]);
      expect(below.code).toBe(1);
      expect(below.err).toMatch(/a-file/);
      expect(below.err).not.toMatch(/\n\s+at /);
    }
    expect(readFileSync(file, 'utf8')).toBe('not a directory');
  });

  // Root ignores mode bits, so a read-only mount stands in for a missing permission.
  const mounts = spawnSync('unshare', ['--mount', 'true']).status === 0;
  test.skipIf(!mounts)('on a read-only mount', async () => {
    const dataDir = join(root, 'read-only');
    cpSync(join(root, 'node-0'), dataDir, { recursive: true });
    const readOnly = [
      'unshare',
      '--mount',
      'sh',
      '-c',
      `mount --bind "${dataDir}" "${dataDir}" && mount -o remount,ro,bind "${dataDir}" && exec "$@"`,
      '_',
    ] as const;
    const before = contents(dataDir);
    const { code, err } = await run(['start', '--config', configFile({ dataDir })], {
      launcher: [...readOnly, process.execPath],
    });
    expect(code).toBe(1);
    expect(err).toMatch(/read-only|EROFS|cannot be written/i);
    expect(contents(dataDir)).toEqual(before);
  });
});

describe('a node refuses to start on', () => {
  test.each(['client', 'peer', 'admin'] as const)('a busy %s port', async (key) => {
    const busy = await freePort();
    const blocker = createServer();
    await new Promise<void>((resolve) => blocker.listen(busy, '127.0.0.1', resolve));
    const address = `127.0.0.1:${busy}`;
    const [, , , second, third] = ports;
    const changes =
      key === 'peer'
        ? { peer: address, replicas: [address, `127.0.0.1:${second}`, `127.0.0.1:${third}`] }
        : { [key]: address };
    const { code, err } = await run(['start', '--config', configFile(changes)]);
    await new Promise((resolve) => blocker.close(resolve));
    expect(code).toBe(1);
    expect(err).toMatch(new RegExp(`the ${key} port ${address} is in use.*change \`${key}\``));
  });
});

describe('dev refuses', () => {
  test('a busy port before it formats anything', async () => {
    const busy = await freeBasePort();
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(busy, '127.0.0.1', resolve));
    const dataDir = join(root, 'dev-busy');
    const ended = await run(['dev', '--data-dir', dataDir, '--base-port', String(busy)]);
    await new Promise((resolve) => server.close(resolve));
    expect(ended.code).toBe(1);
    expect(ended.err).toMatch(new RegExp(`Port ${busy}.*in use.*--base-port`, 's'));
    expect(existsSync(join(dataDir, 'node-0'))).toBe(false);
  });

  test('a cluster with a missing node directory', async () => {
    const dataDir = join(root, 'dev');
    for (const node of ['node-0', 'node-2']) {
      mkdirSync(join(dataDir, node), { recursive: true });
      writeFileSync(join(dataDir, node, 'superblock'), '');
    }
    writeFileSync(
      join(dataDir, 'cluster.json'),
      JSON.stringify({ clusterId, nodes: 3, basePort: 7001, formatted: true }),
    );
    const basePort = await freeBasePort();
    const ended = await run(['dev', '--data-dir', dataDir, '--base-port', String(basePort)]);
    expect(ended.code).toBe(1);
    expect(ended.err).toMatch(/node 1 is missing.*recover/s);
    expect(readdirSync(dataDir).sort()).toEqual(['cluster.json', 'node-0', 'node-2']);
  });

  test('a directory with foreign files', async () => {
    const dataDir = join(root, 'photos');
    mkdirSync(dataDir);
    writeFileSync(join(dataDir, 'cat.jpg'), 'meow');
    for (const flags of [[], ['--fresh']]) {
      const ended = await run(['dev', '--data-dir', dataDir, '--base-port', String(await freeBasePort()), ...flags]);
      expect(ended.code).toBe(1);
      expect(ended.err).toMatch(/cat\.jpg.*--data-dir/s);
    }
    expect(readdirSync(dataDir)).toEqual(['cat.jpg']);
  });
});

describe('a second process on one directory', () => {
  test('is refused, and the first keeps running', async () => {
    const first = startCli(['start', '--config', configFile()]);
    await until('the first node logs', () => first.err !== '');
    const [client, admin] = await freePorts(2);
    const file = configFile({ client: `127.0.0.1:${client}`, admin: `127.0.0.1:${admin}` });
    const second = await run(['start', '--config', file]);
    expect(second.code).toBe(1);
    expect(second.err).toMatch(new RegExp(`node-0 is in use by process ${first.pid}.*data directory of its own`));
    expect(first.child.exitCode).toBe(null);
  });
});
