import { setTimeout as sleep } from 'node:timers/promises';
import { isStoreProblem } from '../objects/object-store.ts';
import type { Turn } from '../store/lease.ts';
import type { Spool } from '../store/spool.ts';
import type { ArchiveWriter } from './archive-writer.ts';

export const beatsPerTimeout = 4;
const pollMs = 100;
/**
 * How long to try to give up the lease. If the store has not answered by then, the standbys wait until the lease
 * expires.
 */
const resignMsMax = 2000;

/**
 * Renews the lease for as long as a node keeps sending its log. This task is separate from the uploads, which can take
 * minutes.
 */
export async function holdLease(writer: ArchiveWriter, spool: Spool, turn: Turn, signal: AbortSignal): Promise<never> {
  for (let receipts = 0; ;) {
    while (writer.receipts === receipts) await sleep(pollMs, undefined, { signal });
    receipts = writer.receipts;
    await (await spool.writer(signal)).renew(signal).catch((error: unknown) => {
      // Ignore problems of the store, which the uploads report.
      if (!isStoreProblem(error)) throw error;
    });
    await sleep(turn.timeoutMs / beatsPerTimeout, undefined, { signal });
  }
}

/**
 * Gives up the lease, so that a standby can take over at once. If the final upload has emptied the spool, it has
 * already given up the lease.
 */
export async function resign(spool: Spool): Promise<void> {
  if (spool.isEmptied) return;
  const signal = AbortSignal.timeout(resignMsMax);
  await (await spool.writer(signal)).resign(signal).catch(() => {});
}
