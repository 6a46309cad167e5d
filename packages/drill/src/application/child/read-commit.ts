import type { RowChange } from '@kimberlite/client';
import type { Commit } from '../record.ts';
import { type Reader, show } from './context.ts';

const shownMax = 3;
/** How long to wait for a commit's changes. */
const readMsMax = 5000;
/** The session of the commands that the primary proposes by itself, to run timers and to expire rows. */
const primarySession = 0;

function causeOf({ session, change }: RowChange): Commit['cause'] {
  if (session !== primarySession) return 'call';
  return change === 'expire' ? 'expiry' : 'timer';
}

/**
 * Reads from the tenant's history what was written at a position. `timeOf` converts the cluster's time to the drill's.
 * Returns undefined if no row changed there.
 */
export async function readCommit(
  { client, tenantId }: Reader,
  position: number,
  timeOf: (timestamp: number) => number,
): Promise<Commit | undefined> {
  const watch = client.tenant(tenantId).watch({ from: position - 1, signal: AbortSignal.timeout(readMsMax) });
  for await (const batch of watch.batches()) {
    if (batch.position < position) continue;
    const changes = batch.changes.filter((change) => change.position === position);
    // One command may both expire rows and run timers.
    const first = changes.find(({ change }) => change !== 'expire') ?? changes[0];
    if (first === undefined) break;
    const shown = changes
      .slice(0, shownMax)
      .map(({ change, table, before, after }) => `${change} ${table} ${show(after ?? before)}`);
    if (changes.length > shownMax) shown.push(`and ${changes.length - shownMax} more`);
    return { at: timeOf(first.timestamp), cause: causeOf(first), changes: shown.join('; ') };
  }
  return undefined;
}
