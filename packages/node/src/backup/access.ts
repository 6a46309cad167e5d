import type { IncomingHttpHeaders } from 'node:http';
import { actionHeader } from '../admin/admin-actions.ts';
import type { NodeConfig } from '../config/config.ts';
import { keepsDataFrom } from '../config/security-config.ts';
import type { Refusal } from './protocol.ts';
import { refuse } from './source.ts';

/** The checks that a backup needs beyond those of an admin action. Returns null if the request passes them. */
export function accessProblem(config: NodeConfig, headers: IncomingHttpHeaders, remoteAddress = ''): Refusal | null {
  // Refuse web pages, which a browser identifies with `Origin` in every POST. Not even the dashboard needs the data of
  // all tenants.
  if (headers.origin !== undefined) return refuse('PermissionDenied', 'web pages cannot take backups');
  if (keepsDataFrom(config, remoteAddress)) {
    const reason = 'it serves data only on loopback; run the backup on its machine, or require tokens';
    return refuse('PermissionDenied', reason);
  }
  if (headers[actionHeader] === config.clusterId) return null;
  return refuse('WrongCluster', `it belongs to another cluster (${config.clusterId}); check its \`advertisedAdmin\``);
}
