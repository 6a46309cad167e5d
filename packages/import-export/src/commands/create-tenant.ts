import { isObject } from '@kimberlite/base/internal';
import type { Database } from '@kimberlite/client';
import { type ExecRow, executeOne } from '@kimberlite/tooling';
import { tenantOf } from './command-items.ts';

type Options = { readonly signal: AbortSignal };

/** Marks the tenant as imported if the cluster can do so. The file lacks the mark, so that any release can read it. */
async function createMarked(client: Database, command: unknown, options: Options): Promise<ExecRow> {
  // Do not mark a command that has an idempotency id, because it must stay as it was first sent. An exported
  // CreateTenant has no such id.
  const mayMark = isObject(command) && !('idempotencyId' in command);
  const row = mayMark ? await executeOne(client, { imported: true, ...command }, options) : null;
  return row !== null && (row.ok || row.error.code !== 'InvalidCommand') ? row : executeOne(client, command, options);
}

/** A tenant's token may not create its tenant, but may import into it if it exists. */
export async function createTenant(client: Database, command: unknown, options: Options): Promise<ExecRow> {
  const row = await createMarked(client, command, options);
  if (row.ok || row.error.code !== 'PermissionDenied') return row;
  return client.query({ tenantId: Number(tenantOf(command, ['CreateTenant'])), table: '$tenants' }, options).then(
    () => ({ ok: false, error: { ...row.error, code: 'TenantAlreadyExists' } }),
    () => row,
  );
}
