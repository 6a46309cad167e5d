import type { SpaceReport } from '../protocol/event.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';

/**
 * Records the host's latest report on disk space. If an op is waiting for space, tries it again when the report could
 * change whether it is prepared or refused.
 */
export function onCheckpointSpace<S>(r: Replica<S>, { limitBytes, outlook, isLogInTheWay }: SpaceReport): void {
  const { space } = r;
  const isWorse = outlook !== space.outlook && outlook !== 'freeing';
  space.limitBytes = limitBytes;
  space.outlook = outlook;
  space.isLogInTheWay = isLogInTheWay;
  if (space.wantedBytes === null || (space.wantedBytes > limitBytes && !isWorse)) return;
  space.wantedBytes = null;
  startPrepares(r);
  if (space.wantedBytes !== null) return;
  // Try again without favouring the waiting client. It may have no request any more, and due work has been waiting
  // behind it.
  space.waitingClient = null;
  startPrepares(r);
}
