import { type Database, KimberliteError } from '@kimberlite/client';
import { cliInProcess } from '../../support/cli.ts';
import { type ClusterOptions, formatHere, startCluster, type TestCluster } from '../../support/cluster.ts';

/** The smallest log file that holds the largest prepare, so that a few megabytes span several. */
const geometry = { segmentBytes: 1_183_744, headerSlots: 256 };

const tenantId = 1;

/** A cluster with one table, and the writes to it that were acknowledged. */
export interface TableCluster {
  readonly cluster: TestCluster;
  readonly db: Database;
  /** The last acknowledged value of each id. */
  readonly acknowledged: Map<number, number>;
}

export async function startTableCluster(options: ClusterOptions = {}): Promise<TableCluster> {
  const cluster = await startCluster({ format: (file) => formatHere(file, geometry), ...options });
  const db = await cluster.connect();
  await db.createTenant({ tenantId, name: 'tenant' });
  await db.tenant(tenantId).createTable('rows', {
    columns: { id: 'int', value: 'int', text: 'text' },
    primaryKey: ['id'],
  });
  return { cluster, db, acknowledged: new Map() };
}

export const rows = ({ db }: TableCluster) => db.tenant(tenantId).table('rows');

/** Returns null if the write was acknowledged, and otherwise its error. */
export async function write(
  fixture: TableCluster,
  id: number,
  value: number,
  options: { readonly bytes?: number; readonly timeoutMs?: number } = {},
): Promise<KimberliteError | null> {
  const { bytes = 10_000, timeoutMs = 30_000 } = options;
  try {
    await rows(fixture).upsert({ id, value, text: 'x'.repeat(bytes) }, { timeoutMs });
    fixture.acknowledged.set(id, value);
    return null;
  } catch (error) {
    if (error instanceof KimberliteError) return error;
    throw error;
  }
}

/** Returns the ids whose acknowledged value does not read back. */
export async function missing(fixture: TableCluster): Promise<readonly number[]> {
  const found: number[] = [];
  for (const [id, value] of fixture.acknowledged) {
    const row = await rows(fixture).get({ id });
    if (row?.['value'] !== value) found.push(id);
  }
  return found;
}

export const diskRoom = async ({ cluster }: TableCluster, replica: number): Promise<unknown> =>
  (await cluster.status(replica))?.diskRoom;

/** Returns the problems that `kimberlite verify` finds in a directory. */
export async function problemsOf(directory: string): Promise<unknown> {
  const { out, err } = await cliInProcess(['verify', directory, '--json']);
  const document: unknown = JSON.parse(out === '' ? JSON.stringify(err) : out);
  return typeof document === 'object' && document !== null && 'problems' in document ? document.problems : document;
}
