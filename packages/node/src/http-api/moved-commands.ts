import type { Result } from '@kimberlite/base';
import type { EncodedCommand } from '@kimberlite/client/embedded';
import type { Fleet } from '../fleet/fleet.ts';
import { type ErrorReport, notApplied } from '../callers/answers.ts';
import type { Lease } from './client-pool.ts';
import { type CommandQueue, type Job, timedOut } from './command-queue.ts';

export interface LanesOptions {
  readonly fleet: Fleet;
  /** Called with the tenant of each command before any runs. Returns a refusal, or null. */
  readonly reached: (tenantId: number) => ErrorReport | null;
  /** For the tenants that stay. */
  readonly queue: CommandQueue;
  /** Leases another client with the same token. */
  readonly lease: (lane: string) => Promise<Result<Lease, string>>;
}

/** Undefined for a command that no move affects. */
function laneOf(fleet: Fleet, { tenantId, isRevocation }: EncodedCommand): string | undefined {
  if (isRevocation === true && fleet.hasLeavingTenant) return 'revocations';
  const record = fleet.recordOf(tenantId);
  if (record === undefined || record.phase === 'arrived') return undefined;
  return record.phase === 'moved' ? `cluster ${record.cluster}` : `tenant ${tenantId}`;
}

/**
 * Runs a job of which some tenants may be moving or have moved. Their commands use clients of their own, so that a fence or an
 * unreachable cluster delays no other request. A client keeps no order between clusters, so each stretch awaits the one before.
 */
export async function runInLanes(
  job: Job,
  { fleet, reached, queue, lease }: LanesOptions,
): Promise<ErrorReport | null> {
  const { commands } = job;
  for (const { tenantId } of commands) {
    const refused = reached(tenantId);
    if (refused !== null) return refused;
  }
  for (let from = 0, to = 0; from < commands.length; from = to) {
    const first = commands[from] as EncodedCommand;
    const lane = laneOf(fleet, first);
    const continues = (next: EncodedCommand): boolean =>
      (next.tenantId === first.tenantId && next.isRevocation === first.isRevocation) ||
      (lane ?? laneOf(fleet, next)) === undefined;
    while (to < commands.length && continues(commands[to] as EncodedCommand)) to += 1;
    const stretch = to - from === commands.length ? job : { ...job, commands: commands.slice(from, to) };
    const own = lane === undefined ? null : await lease(lane);
    if (own?.ok === false) return notApplied('Overloaded', own.error, true);
    const notRun = await (own === null ? queue.run(stretch) : own.value.queue.run(stretch).finally(own.value.release));
    if (notRun !== null) return notRun;
    if (to < commands.length && performance.now() >= job.deadlineMs) return timedOut;
  }
  return null;
}
