import {
  bulkWorkMax,
  type ClientCommand,
  type Invoke,
  type KernelState,
  leavingTenants,
  WorkEstimate,
} from '@kimberlite/kernel';
import type { RequestLoad } from '@kimberlite/vsr';
import type { RequestContent } from './admitted-commands.ts';

/**
 * The work that one op should carry. It is well below the kernel's limit, so that a low estimate seldom causes a
 * rejection.
 */
const opWork = bulkWorkMax / 4;
/** Work for each byte of a request, which every replica decodes and stores. */
const byteWork = 1 / 32;
/**
 * The work for each byte that the decoded commands take on the heap. It makes a body of very many tiny values a bulk
 * request.
 */
const heapByteWork = 1 / 128;

export const tenantOf = (command: ClientCommand | undefined): number => {
  if (command?.type === 'Query') return command.query.tenantId;
  return command !== undefined && 'tenantId' in command ? command.tenantId : 0;
};

export const isInvoke = (command: ClientCommand): command is Invoke => command.type === 'Invoke';

/**
 * The group under which a command is queued: usually its tenant. A move's control steps use group 0, so that they wait
 * neither for the fence that they end nor behind the tenant's full queue.
 */
const groupOf = (command: ClientCommand | undefined): number =>
  command?.type === 'MoveTenant' && command.step !== 'store' ? 0 : tenantOf(command);

/** A request counts for the tenant of its first call to a function, or else of its first command. */
export function requestLoad(state: KernelState, { commands, bytes, heapBytes }: RequestContent): RequestLoad {
  const estimate = new WorkEstimate(state);
  for (const command of commands) estimate.add(command);
  const work = (estimate.work + bytes * byteWork) / opWork;
  const isBulk = estimate.isBulk || work >= 1 || heapBytes * heapByteWork >= opWork;
  const call = commands.find(isInvoke);
  const group = groupOf(call ?? commands[0]);
  const load: RequestLoad =
    call !== undefined
      ? { group, work, isBulk, needsExpansion: true }
      : estimate.needsSearch
        ? { group, work, isBulk, needsSearch: true }
        : { group, work, isBulk };
  return withFences(state, commands, estimate.needsPrefetch(bytes) ? { needsPrefetch: true, ...load } : load);
}

/**
 * The queue group of token revocations while they may have to wait for a tenant's move. In group 0, waiting revocations
 * could use up the queue capacity that the move's own commands need.
 */
const heldGroup = -1;

const fencedBy = (command: ClientCommand): number | never[] =>
  command.type === 'MoveTenant' && command.step === 'fence' && command.forMs > 0 ? command.tenantId : [];

/**
 * Adds to `load` the tenants whose fences the request must wait for, and those that it fences itself. A fence pauses a
 * tenant's writes during its move to another cluster.
 */
function withFences(state: KernelState, commands: readonly ClientCommand[], load: RequestLoad): RequestLoad {
  const { group } = load;
  if (
    commands.every(
      (command) => command.type !== 'RevokeTokens' && command.type !== 'MoveTenant' && groupOf(command) === group,
    )
  )
    return load;
  // Make a revocation wait while any tenant that is moving away is fenced. A revocation changes the digest by which
  // such a tenant's copy is verified, so a steady flow of them could keep the move from ever finishing.
  const leaving = commands.some(({ type }) => type === 'RevokeTokens') ? leavingTenants(state) : [];
  const groups = [...new Set([...commands.map(groupOf), ...leaving])];
  const fences = commands.flatMap(fencedBy);
  return {
    ...load,
    ...(groups.length > 1 && { groups }),
    ...(group === 0 && leaving.length > 0 && { group: heldGroup }),
    ...(fences.length > 0 && { fences }),
  };
}
