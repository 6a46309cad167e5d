import { type Prepare, prepareBody } from '@kimberlite/base';
import { decodeBatch } from '../protocol/batch.ts';
import { systemClient } from '../protocol/system-op.ts';
import type { Replica } from '../replica.ts';

/** What is read for an op further ahead would be dropped before it is applied. */
const opsAheadMax = 32;

/** Starts the reads that an op will need, so that they overlap with each other and with its replication. */
export function readAheadFor<S>(r: Replica<S>, prepare: Prepare): void {
  const { port, states } = r.segments;
  const ahead = prepare.header.op - r.applied;
  if (port?.isSlow() !== true || !r.execution.stateLoaded || ahead < 1 || ahead > opsAheadMax) return;
  const batch = decodeBatch(prepareBody(prepare));
  if (!batch.ok) return;
  for (const { client, body } of batch.value)
    if (client !== systemClient && body.length > 0) states?.readAhead(r.state, body);
}
