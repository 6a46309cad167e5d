import type { CommandInput, HoldWork } from '@kimberlite/language';

/**
 * The tenant by which a valid command is routed if that tenant has moved to another cluster. It is 0 for operators'
 * commands, which stay at the cluster that the client connected to: deleting what looks like an old copy must not
 * delete the moved tenant.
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
