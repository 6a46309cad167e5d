import type { CommandInput, HoldWork } from '@kimberlite/language';

/**
 * The tenant that a valid command follows to another cluster, or 0. An operator's commands stay at the cluster that was
 * named: deleting what looks like an old copy must not delete the tenant.
 */
export function routedTenant(command: CommandInput | HoldWork): number {
  switch (command.type) {
    case 'DeleteTenant':
    case 'FreezeTenant':
    case 'HoldWork':
    case 'MoveTenant':
    case 'SetQuota':
      return 0;
    case 'Query':
      return ('query' in command ? command.query : command).tenantId ?? 0;
    default:
      return (command as { readonly tenantId?: number }).tenantId ?? 0;
  }
}
