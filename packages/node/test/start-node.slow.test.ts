import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { Host } from '@kimberlite/host';
import { createCodec, type ServerMessage, type StatusRow } from '@kimberlite/wire';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { WebSocket } from 'ws';
import { freePorts } from '../../../test/support/ports.ts';
import { until } from '../../../test/support/wait.ts';
import { checkConfig, type NodeConfig } from '../src/config/config.ts';
import { explainProblems } from '../src/config/config-problem.ts';
import { formatNode } from '../src/format-node.ts';
import { type RunningNode, startNode } from '../src/start-node.ts';
import { eventually } from './eventually.ts';
import { RecordingLogger } from './records.ts';

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

function temporary(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-node-'));
  closing.push(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

/** Configurations of a whole cluster; client and admin ports are chosen by the system at the start. */
async function configs(count: number, changes: Record<string, unknown> = {}): Promise<readonly NodeConfig[]> {
  const directory = temporary();
  const clusterId = randomBytes(16).toString('hex');
  const replicas = (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
  return replicas.map((_, replica) => {
    const values = { clusterId, replica: String(replica), replicas, dataDir: join(directory, `node-${replica}`) };
    const checked = checkConfig({ ...values, client: '127.0.0.1:0', admin: '127.0.0.1:0', ...changes });
    if (!checked.ok) throw new Error(explainProblems(checked.error));
    return checked.value.config;
  });
}

async function start(config: NodeConfig): Promise<RunningNode & { readonly lines: RecordingLogger }> {
  const lines = new RecordingLogger();
  const node = await startNode({ config, journal: lines, pages: { '/': '<title>the page</title>' } });
  closing.push(() => node.stop());
  return { ...node, lines };
}

const statusOf = async (node: RunningNode): Promise<StatusRow> =>
  (await (await fetch(`${node.adminUrl}/status`)).json()) as StatusRow;

/** Polls `read` until its value satisfies `holds`, and returns that value. A failed read is retried. */
async function readUntil<T>(what: string, read: () => Promise<T>, holds: (value: T) => boolean): Promise<T> {
  let latest: T | undefined;
  const isDone = async (): Promise<boolean> => {
    latest = await read().catch(() => undefined);
    return latest !== undefined && holds(latest);
  };
  await until(what, isDone, 20_000);
  return latest as T;
}

const failureOf = async (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'no failure',
    (error: unknown) => String(error),
  );

describe('a cluster of three nodes', () => {
  it('reports a node that has stopped to the replica that dialled it and to the one that it dialled', async () => {
    const peerDown = vi.spyOn(Host.prototype, 'peerDown');
    closing.push(() => peerDown.mockRestore());
    const all = await configs(3);
    for (const config of all) await formatNode(config);
    const nodes = await Promise.all(all.map(start));
    await eventually('all are connected', () =>
      nodes.every(({ lines }) => lines.text().match(/connected to a replica/g)?.length === 2),
    );
    await nodes[1]?.stop();
    await eventually('both have reported it', () => peerDown.mock.calls.length === 2);
    expect(peerDown.mock.calls).toEqual([[1], [1]]);
  });

  it('elects a primary, serves, hands over when that stops, and comes back', async () => {
    const all = await configs(3);
    for (const config of all) await formatNode(config);
    const nodes = await Promise.all(all.map(start));
    await Promise.all(nodes.map((node) => node.opened));
    const rows = await readUntil(
      'there is a primary and all are connected',
      () => Promise.all(nodes.map(statusOf)),
      (seen) =>
        seen.every((row) => row.status === 'normal' && row.members.every((member) => member.adminUrl !== null)) &&
        seen.filter((row) => row.role === 'primary').length === 1,
    );
    expect(rows[1]?.members.map((member) => member.adminUrl)).toEqual(nodes.map((node) => node.adminUrl));
    const primary = rows.findIndex((row) => row.role === 'primary');
    const leaving = nodes[primary];
    const staying = nodes.filter((_, replica) => replica !== primary);
    if (leaving === undefined) throw new Error('no primary');
    const ready = await fetch(`${leaving.adminUrl}/readyz`);
    expect([ready.status, await ready.text()]).toEqual([200, expect.stringContaining('[+]peers ok')]);
    const scrape = await (await fetch(`${leaving.adminUrl}/metrics`)).text();
    expect(scrape.match(/^kimberlite_peer_connected.* 1$/gm)).toHaveLength(2);

    const view = rows[primary]?.view ?? 0;
    await leaving.stop();
    const after = await readUntil(
      'another primary is there',
      () => Promise.all(staying.map(statusOf)),
      (seen) => seen.some((row) => row.role === 'primary' && row.status === 'normal'),
    );
    expect(Math.max(...after.map((row) => row.view))).toBeGreaterThan(view);
    expect(leaving.lines.text()).not.toContain('the handover did not finish');

    const again = await start(leavingConfig(all, primary));
    await readUntil(
      'it is back',
      () => statusOf(again),
      (row) => row.status === 'normal' && row.role === 'backup',
    );
  });

  it('cannot be enlarged by its configuration, because empty directories would outvote the data', async () => {
    const all = await configs(3);
    const alone = leavingConfig(all, 0);
    await formatNode(alone);
    const first = await start({ ...alone, replicas: alone.replicas.slice(0, 1) });
    await first.opened;
    await first.stop();
    expect((await (await start(alone)).failed).message).toMatch(/lists 3.*created with 1; .*kimberlite member/);
  });

  it('keeps its original members when the configuration lists more', async () => {
    const all = await configs(5);
    const founders = all.slice(0, 3).map((config) => ({ ...config, replicas: config.replicas.slice(0, 3) }));
    for (const config of founders) await formatNode(config);
    const nodes = await Promise.all(founders.map(start));
    await readUntil(
      'all are connected',
      () => Promise.all(nodes.map(statusOf)),
      (seen) => seen.every((row) => row.members.every((member) => member.adminUrl !== null)),
    );
    await Promise.all(nodes.map((node) => node.stop()));
    const node = await start(leavingConfig(all, 0));
    await node.opened;
    expect((await statusOf(node)).voters).toEqual([0, 1, 2]);
    expect(node.lines.text()).toMatch(/lists 5.*created with 3.*kimberlite member/);
  });

  it('answers a client, and a page only from its own dashboards', async () => {
    const [config] = await configs(1);
    if (config === undefined) throw new Error('no configuration');
    await formatNode(config);
    const node = await start(config);
    await node.opened;
    const codec = createCodec();
    const talk = (origin?: string): Promise<readonly ServerMessage[] | string> =>
      new Promise((resolve) => {
        const socket = new WebSocket(node.endpoint, origin === undefined ? {} : { origin });
        closing.push(() => socket.terminate());
        const hello = { type: 'hello', protocolVersion, client: 'c'.repeat(32), cluster: null } as const;
        socket.on('open', () => socket.send(codec.encodeClientFrame([hello as never, { type: 'status' }])));
        // The hello needs a frame of its own.
        const received: ServerMessage[] = [];
        socket.on('message', (data: Buffer) => {
          const decoded = codec.decodeServerFrame(data);
          if (!decoded.ok) return resolve(decoded.error.message);
          received.push(...decoded.value);
          if (received.some(({ type }) => type === 'status')) resolve(received);
        });
        socket.on('error', (error) => resolve(error.message));
      });
    expect(await talk()).toMatchObject([{ type: 'welcome', cluster: config.clusterId }, { type: 'status' }]);
    expect(await talk(node.adminUrl)).toMatchObject([{ type: 'welcome' }, { type: 'status' }]);
    expect(await talk('http://evil.example')).toContain('403');
    expect(await (await fetch(`${node.adminUrl}/`)).text()).toContain('the page');
    expect(await (await fetch(`${node.adminUrl}/metrics`)).text()).toContain('kimberlite_replica_up 1');
  });
});

function leavingConfig(all: readonly NodeConfig[], replica: number): NodeConfig {
  const config = all[replica];
  if (config === undefined) throw new Error('no such replica');
  return config;
}

describe('the error names the problem and its fix for a data directory that is', () => {
  const one = async (): Promise<NodeConfig> => {
    const [config] = await configs(1);
    if (config === undefined) throw new Error('no configuration');
    return config;
  };
  /** The error of a node that fails after it has started to read its log. */
  const refusal = async (config: NodeConfig): Promise<string> => {
    const node = await start(config);
    return (await node.failed).message;
  };

  it('missing', async () => {
    expect(await failureOf(startNode({ config: await one() }))).toMatch(/does not exist.*kimberlite format/);
  });

  it('not formatted', async () => {
    const config = await one();
    mkdirSync(config.dataDir);
    expect(await refusal(config)).toMatch(/kimberlite format/);
  });

  it('not a directory', async () => {
    const config = await one();
    writeFileSync(config.dataDir, '');
    expect(await failureOf(startNode({ config }))).toMatch(/is not a directory/);
    expect(await failureOf(formatNode(config))).toMatch(/cannot be created|is not a directory/);
  });

  it('in use', async () => {
    const config = await one();
    await formatNode(config);
    await start(config);
    expect(await failureOf(startNode({ config }))).toMatch(/is in use by .*Stop that node first/);
    expect(await failureOf(formatNode(config))).toMatch(/is in use/);
  });

  it('from another cluster', async () => {
    const config = await one();
    await formatNode(config);
    expect(await refusal({ ...config, clusterId: 'f'.repeat(32) as NodeConfig['clusterId'] })).toMatch(/cluster/);
  });

  it('formatted with another checkpoint interval, and the node is not reported as up', async () => {
    const config = await one();
    await formatNode(config);
    const node = await start({ ...config, checkpointInterval: 999 });
    let isUp = false;
    void node.opened.then(() => {
      isUp = true;
    });
    expect((await node.failed).message).toMatch(/checkpointInterval is 999.*formatted with 16384/);
    await node.stop();
    expect(isUp).toBe(false);
  });

  it('from another replica', async () => {
    const [zero, first] = await configs(3);
    if (zero === undefined || first === undefined) throw new Error('no configuration');
    await formatNode(zero);
    expect(await refusal({ ...first, dataDir: zero.dataDir })).toMatch(/replica/);
  });

  it('formatted already', async () => {
    const config = await one();
    await formatNode(config);
    const before = readdirSync(config.dataDir);
    expect(await failureOf(formatNode(config))).toMatch(/cannot be formatted: .*(already|exists)/);
    expect(readdirSync(config.dataDir)).toEqual(before);
  });

  it('a port in use fails the start at once, and releases the directory and the other ports', async () => {
    const [config] = await configs(1);
    if (config === undefined) throw new Error('no configuration');
    await formatNode(config);
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(config.peer.port, '127.0.0.1', resolve));
    closing.push(() => other.close());
    expect(await failureOf(startNode({ config }))).toMatch(/peer port 127\.0\.0\.1:\d+ is in use.*--peer.*replicas/);
    other.close();
    // The directory is free again, and so are the other ports.
    const node = await start(config);
    await node.opened;
  });
});
