import { type Prepare, prepareBody, type PrepareHeader } from '@kimberlite/base';
import { decodeBatch } from '../protocol/batch.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import { commandOf, systemClient } from '../protocol/system-op.ts';
import type { Replica } from '../replica.ts';
import { startPrefetch } from './prefetch.ts';

// Prefetches for ops that are in the log.

/** How many ops ahead data is prefetched. Data for a later op would be evicted before that op is applied. */
const opsAheadMax = 32;
/**
 * A backup that lags by more than this applies each op without waiting for a prefetch. Its acks are then delayed, which
 * slows a primary that it would otherwise never catch up with.
 */
const lagUsMax = 2_000_000;

/** Whether the op with this timestamp may wait for a prefetch. A serving primary must apply each op as it commits. */
export function mayDefer<S>(r: Replica<S>, timestamp: number): boolean {
  if (r.intake.serving || r.segments.base === null || r.segments.states?.prefetch === undefined) return false;
  return (r.wal.entries.get(r.commit)?.header?.timestamp ?? timestamp) - timestamp <= lagUsMax;
}

export function prefetchOp<S>(
  r: Replica<S>,
  { op, timestamp }: PrepareHeader,
  requests: readonly ClientRequest[],
  isEarly: boolean,
): void {
  const commands = requests.flatMap((request) => commandOf(r.hasher, request) ?? []);
  startPrefetch(r, op, commands, { timestamp, isEarly });
}

/** Starts the reads that an op will need, so that they overlap with each other and with its replication. */
export function readAheadFor<S>(r: Replica<S>, prepare: Prepare): void {
  const { port, states, prefetches, alertRows } = r.segments;
  const { header } = prepare;
  const ahead = header.op - r.applied;
  if (port?.isSlow() !== true || !r.execution.stateLoaded || ahead < 1 || ahead > opsAheadMax) return;
  const batch = decodeBatch(prepareBody(prepare));
  if (!batch.ok || prefetches.has(header.op)) return;
  if (alertRows > 0 && !r.intake.serving && states?.prefetch !== undefined)
    return prefetchOp(r, header, batch.value, true);
  // This op will not wait for a prefetch, so start only the reads that can begin at once.
  for (const { client, body } of batch.value)
    if (client !== systemClient && body.length > 0) states?.readAhead(r.state, body);
}
