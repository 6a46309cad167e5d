import { escapeControls } from '@kimberlite/base';
import { loadStoppableFunctions, scheduleCrons, type StoppableFunctions } from '@kimberlite/node';
import { type Endpoints, printableMessage, withClient } from '@kimberlite/tooling';
import { devEndpoints } from '../endpoints.ts';
import { schemaOf } from '../deploy/migrate-module.ts';
import { line, type Terminal } from '../terminal.ts';
import type { DevCredentials } from './credentials.ts';
import { migrateCorrecting } from './empty-columns.ts';
import type { DevModules, DevNode } from './layout.ts';

/**
 * Migrates the tenant of `dev` and prints the result. A failure leaves the cluster running, so that the next save can
 * fix it.
 */
export async function updateTables(
  { err, colors }: Terminal,
  { functions: path, tenantId, basePort }: DevModules & { readonly basePort: number },
  nodes: readonly DevNode[],
  credentials: DevCredentials | null,
  loaded: StoppableFunctions | null = null,
): Promise<void> {
  if (path === undefined || tenantId === undefined) return loaded?.lifetime.end();
  // Return silently if the module does not load. The nodes report that error when they reload it.
  const module = loaded ?? (await loadStoppableFunctions(path).catch(() => null));
  if (module === null) return;
  const endpoints: Endpoints = {
    urls: devEndpoints(basePort, nodes.length, credentials === null ? 'ws' : 'wss'),
    token: credentials === null ? undefined : () => credentials.token,
    tls: credentials === null ? undefined : { ca: () => credentials.ca },
  };
  const report = (change: string): void => line(err, `${colors.cyan('migrate')} ${escapeControls(change)}`);
  try {
    await withClient(endpoints, async (client) => {
      await migrateCorrecting(client, tenantId, schemaOf(module), report);
      for (const change of await scheduleCrons(client, tenantId, module.exports['crons'])) report(change);
    });
  } catch (error) {
    line(err, colors.red(`The tables of tenant ${tenantId} are not up to date: ${printableMessage(error)}`));
    line(err, 'Correct the module and save it; steps go in `export const migration = { steps: [ … ] }`.');
    line(err, 'To delete the data instead, start again with --fresh.');
  } finally {
    // Stop the module's timers and sockets. This process loaded it only to read its tables and cron jobs.
    module.lifetime.end();
  }
}
