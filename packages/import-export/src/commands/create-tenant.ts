import { isObject } from '@kimberlite/base/internal';
import type { Database } from '@kimberlite/client';
import { type ExecRow, executeOne } from '@kimberlite/tooling';
import { tenantOf } from './command-items.ts';

type Options = { readonly signal: AbortSignal };

/**
 * Submits a CreateTenant with `imported: true`, and again without that flag if the cluster is too old for it. Export
 * files omit the flag, so that any release can import them.
 */
async function createMarked(client: Database, command: unknown, options: Options): Promise<ExecRow> {
  // Do not mark a command that has an idempotency id, because it must stay as it was first sent. An exported
  // CreateTenant has no such id.
  const mayMark = isObject(command) && !('idempotencyId' in command);
  const row = mayMark ? await executeOne(client, { imported: true, ...command }, options) : null;
  return row !== null && (row.ok || row.error.code !== 'InvalidCommand') ? row : executeOne(client, command, options);
}

/**
 * Submits a CreateTenant. A token that is limited to one tenant may not create that tenant, but may import into it. So
 * if permission is denied and the tenant exists, the result is `TenantAlreadyExists`, which the import accepts.
 */
export async function createTenant(client: Database, command: unknown, options: Options): Promise<ExecRow> {
  const row = await createMarked(client, command, options);
  if (row.ok || row.error.code !== 'PermissionDenied') return row;
  return client.query({ tenantId: Number(tenantOf(command, ['CreateTenant'])), table: '$tenants' }, options).then(
    () => ({ ok: false, error: { ...row.error, code: 'TenantAlreadyExists' } }),
    () => row,
  );
}
