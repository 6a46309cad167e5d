import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, vi } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import { OneNodeServer } from '../../client/test/one-node-server.ts';
import { type Ran, run } from './harness.ts';

type Row = Record<string, unknown>;

/** Gives each test of a file a new server and directory, with tenant 1 in use. */
export function useCluster() {
  let server: OneNodeServer;
  let directory: string;
  beforeEach(async () => {
    server = await OneNodeServer.start(await freePort());
    directory = mkdtempSync(join(tmpdir(), 'kimberlite-files-'));
  });
  afterEach(async () => {
    vi.restoreAllMocks();
    await server.stop();
    rmSync(directory, { recursive: true, force: true });
  });
  const cli = (argv: readonly string[], options: Parameters<typeof run>[1] = {}): Promise<Ran> =>
    run([...argv, '--endpoints', server.endpoint], { directory, ...options });
  const exec = async (...commands: object[]): Promise<void> => {
    const { code, out } = await cli(['exec', JSON.stringify(commands.map((each) => ({ tenantId: 1, ...each })))]);
    if (code !== 0) throw new Error(out);
  };
  return {
    cli,
    exec,
    server: () => server,
    path: (name: string) => join(directory, name),
    createTable: (columns: object, primaryKey = ['id']) =>
      exec({ type: 'CreateTenant', name: 'one' }, { type: 'CreateTable', table: 't', columns, primaryKey }),
    /** Saves the content as `in.txt` and imports it into the table `t`. */
    importFile: (content: string | Uint8Array, ...flags: string[]): Promise<Ran> => {
      writeFileSync(join(directory, 'in.txt'), content);
      return cli(['import', 'in.txt', '--tenant', '1', '--table', 't', ...flags]);
    },
    rows: async (table = 't'): Promise<Row[]> =>
      JSON.parse((await cli(['query', JSON.stringify({ tenantId: 1, table, limit: 10_000 }), '--json'])).out).rows,
  };
}
