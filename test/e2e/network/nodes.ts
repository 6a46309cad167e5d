import { once } from 'node:events';
import { createServer } from 'node:net';
import type { ConnectOptions, Database } from '@kimberlite/client';
import { cleanUp } from '../../support/cleanup.ts';
import { startCli } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { clientOf, createLayout, endpointAt, formatSmall, planNode } from '../../support/nodes.ts';
import type { TestProcess } from '../../support/process.ts';
import { startProxy } from '../../support/proxy.ts';
import { until } from '../../support/wait.ts';

// Everything here is cleaned up when the calling test ends.

export const clientAt = (port: number, options?: Partial<ConnectOptions>): Promise<Database> =>
  clientOf([{ endpoint: endpointAt(port) }], options);

/** Starts a load balancer without health checks. `pick` gives the target port of the nth connection. */
export async function relay(port: number, pick: (nth: number) => number): Promise<void> {
  cleanUp((await startProxy({ port, to: pick })).close);
}

/** Accepts connections and never answers. */
export async function silentServer(port: number): Promise<void> {
  const server = createServer((socket) => socket.on('error', () => {}).resume());
  cleanUp(() => server.close());
  await once(server.listen(port, '127.0.0.1'), 'listening');
}

interface NodesOptions {
  /** What the nodes advertise: the front port, or ports on which nothing listens. */
  readonly advertise: 'front' | 'closed';
  /** Runs the CLI's script. Default: this Node.js. */
  readonly launcher?: readonly [string, ...string[]];
  /** The name by which nodes dial each other. */
  readonly peerHost?: string;
  readonly settings?: Record<string, string>;
}

/** Three ready node processes on the ports of a dev cluster, and a free `front` port for a balancer. */
export async function startNodes(options: NodesOptions) {
  const { advertise, launcher = [process.execPath], peerHost = '127.0.0.1', settings } = options;
  const directory = directoryForTest();
  const layout = await createLayout(directory, 3, 4);
  const base = layout.basePort;
  const front = base + 6;
  const ids = [0, 1, 2];
  const planned = ids.map((id) =>
    planNode(layout, id, {
      replicas: ids.map((other) => `${other === id ? '127.0.0.1' : peerHost}:${base + 10 + other}`),
      advertisedClient: endpointAt(advertise === 'front' ? front : base + 3 + id),
      advertisedAdmin: `http://127.0.0.1:${base + 23 + id}`,
      allowedHosts: ['db.test'],
      peerSecret: layout.clusterId,
      checkpointInterval: '64',
      ...settings,
    }),
  );
  await Promise.all(planned.map(({ config }) => formatSmall(config)));
  const start = (id: number): TestProcess => startCli(['start', '--config', planned[id].file], { launcher });
  const get = (id: number, path: string): Promise<string> =>
    fetch(`http://127.0.0.1:${base + 20 + id}${path}`)
      .then((answer) => (answer.ok ? answer.text() : ''))
      .catch(() => '');
  const ready = async (): Promise<void> => {
    for (const id of ids) {
      await until(`node ${id} is ready`, async () => (await get(id, '/readyz')) !== '', 60_000);
      await until(
        `node ${id} has both peers`,
        async () => (await get(id, '/metrics')).match(/peer_connected\S+ 1/g)?.length === 2,
      );
    }
  };
  const primary = async (): Promise<number> => {
    let found = -1;
    await until('there is a primary', async () => {
      const rows = await Promise.all(ids.map((id) => get(id, '/status')));
      found = rows.findIndex((row) => row.includes('"role":"primary"'));
      return found >= 0;
    });
    return found;
  };
  const processes = ids.map(start);
  await ready();
  return { directory, base, front, processes, start, get, ready, primary };
}

export type Nodes = Awaited<ReturnType<typeof startNodes>>;
