import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect as dial, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { connect, type ConnectOptions, type Database } from '@kimberlite/client';
import { checkConfig, explainProblems, formatNode } from '@kimberlite/node';
import { onTestFinished } from 'vitest';
import { bin, freeBasePort, Spoken, temporaryDirectory, until } from '../../support/dev-cluster.ts';

// Everything here is cleaned up when the calling test ends.

export const endpointAt = (port: number): string => `ws://127.0.0.1:${port}`;

export function spawnForTest(command: string, args: readonly string[]): Spoken {
  const spoken = new Spoken(command, args);
  onTestFinished(() => kill(spoken));
  return spoken;
}

export async function kill(spoken: Spoken | undefined): Promise<void> {
  spoken?.child.kill('SIGKILL');
  await spoken?.ended;
}

export async function clientAt(port: number, options: Partial<ConnectOptions> = {}): Promise<Database> {
  const db = await connect({ endpoints: [endpointAt(port)], connectTimeoutMs: 30_000, ...options });
  onTestFinished(() => db.close());
  return db;
}

/** A TCP relay without health checks. `pick` gives the port for the nth connection. */
export async function relay(port: number, pick: (nth: number) => number): Promise<void> {
  const sockets: Socket[] = [];
  const server = createServer({ noDelay: true }, (near) => {
    const far = dial({ port: pick(sockets.length / 2), host: '127.0.0.1', noDelay: true });
    sockets.push(near, far);
    near.on('error', () => far.destroy()).pipe(far);
    far.on('error', () => near.destroy()).pipe(near);
  });
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
}

/** Accepts connections and never answers. */
export async function silentServer(port: number): Promise<void> {
  const server = createServer((socket) => socket.on('error', () => {}).resume());
  onTestFinished(() => void server.close());
  await once(server.listen(port, '127.0.0.1'), 'listening');
}

interface NodesOptions {
  /** What the nodes advertise: the front port, or ports on which nothing listens. */
  readonly advertise: 'front' | 'closed';
  /** Runs the CLI's script. Default: this Node.js. */
  readonly launcher?: readonly [string, ...string[]];
  /** The name by which nodes dial each other. */
  readonly peerHost?: string;
}

/** Three ready node processes on the ports of a dev cluster, and a free `front` port for a balancer. */
export async function startNodes({ advertise, launcher = [process.execPath], peerHost = '127.0.0.1' }: NodesOptions) {
  const { path: directory, remove } = temporaryDirectory();
  onTestFinished(remove);
  const base = await freeBasePort(7);
  const front = base + 6;
  const clusterId = randomBytes(16).toString('hex');
  const ids = [0, 1, 2];
  const fileOf = (id: number): string => join(directory, `node-${id}.json`);
  for (const id of ids) {
    const values = {
      clusterId,
      replica: String(id),
      dataDir: join(directory, `node-${id}`),
      replicas: ids.map((other) => `${other === id ? '127.0.0.1' : peerHost}:${base + 10 + other}`),
      client: `127.0.0.1:${base + id}`,
      admin: `127.0.0.1:${base + 20 + id}`,
      advertisedClient: endpointAt(advertise === 'front' ? front : base + 3 + id),
      advertisedAdmin: `http://127.0.0.1:${base + 23 + id}`,
      allowedHosts: ['db.test'],
      peerSecret: clusterId,
      checkpointInterval: '64',
    };
    const checked = checkConfig(values);
    if (!checked.ok) throw new Error(explainProblems(checked.error));
    await formatNode(checked.value.config);
    writeFileSync(fileOf(id), JSON.stringify(values));
  }
  const [command, ...flags] = launcher;
  const start = (id: number): Spoken => spawnForTest(command, [...flags, bin, 'start', '--config', fileOf(id)]);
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

export async function createTable(db: Database, tenantId = 1) {
  await db.createTenant({ tenantId, name: `tenant-${tenantId}` });
  await db.tenant(tenantId).createTable('t', { columns: { id: 'int' }, primaryKey: ['id'] });
  return db.tenant(tenantId).table('t');
}
