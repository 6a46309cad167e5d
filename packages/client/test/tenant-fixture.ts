import { onTestFinished } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { type ConnectOptions, connect, type Database, type Tenant } from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';

export interface Fixture {
  readonly server: OneNodeServer;
  readonly db: Database;
  readonly tenant: Tenant;
  /** Connects another client to the same tenant. */
  readonly another: (options?: Partial<ConnectOptions>) => Promise<Tenant>;
}

/** Starts a server with one empty tenant. Everything is closed when the test ends. */
export async function startTenant(options: Partial<ConnectOptions> = {}, version = 2): Promise<Fixture> {
  const server = await OneNodeServer.start(await freePort());
  server.version = version;
  onTestFinished(() => server.stop());
  const open = async (settings: Partial<ConnectOptions> = {}): Promise<Database> => {
    const client = await connect({ endpoints: [server.endpoint], ...settings });
    onTestFinished(() => client.close());
    return client;
  };
  const db = await open(options);
  await db.createTenant({ tenantId: 1, name: 'test' });
  return { server, db, tenant: db.tenant(1), another: async (settings) => (await open(settings)).tenant(1) };
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
