import type { CommandInput } from '@kimberlite/kernel';
import type { ClusterClient } from '../clients/cluster-client.ts';

/** A value that only this short-lived tenant holds. */
export const secretOf = (tenantId: number): string => `~secret-${tenantId}~`;

/**
 * Creates a tenant with one row, then erases it. It skips the erasure if any write went unanswered, because that write
 * could still put the secret into the log afterwards.
 */
export function createAndErase(
  client: ClusterClient,
  tenantId: number,
  isStoredFirst: boolean,
  done: () => void,
): void {
  const table = { tenantId, table: 'secrets' };
  const writes: readonly CommandInput[] = [
    { type: 'CreateTenant', tenantId, name: secretOf(tenantId) },
    { type: 'CreateTable', ...table, columns: { id: 'text' }, primaryKey: ['id'] },
    { type: 'Insert', ...table, row: { id: secretOf(tenantId) } },
    ...(isStoredFirst ? [{ type: 'Checkpoint' } as const] : []),
  ];
  submitAll(client, writes, (areAnswered) => {
    if (!areAnswered) return done();
    submitAll(client, [{ type: 'DeleteTenant', tenantId }, { type: 'Checkpoint' }, { type: 'Compact' }], done);
  });
}

function submitAll(
  client: ClusterClient,
  commands: readonly CommandInput[],
  done: (areAnswered: boolean) => void,
): void {
  const answered: boolean[] = [];
  for (const command of commands) {
    client.submit(command, (end) => {
      if (answered.push(end.type === 'outcome') === commands.length) done(!answered.includes(false));
    });
  }
}
