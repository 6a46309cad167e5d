import { setTimeout as sleep } from 'node:timers/promises';
import type { Host, Logger } from '@kimberlite/host';

const pollMs = 10;
/** The part of the grace period that the checkpoint may take. The rest is left for announcing the handover. */
const graceShare = 0.9;

/** Waits for a checkpoint that spares the next start a long replay. The node keeps serving meanwhile. */
export async function checkpointBeforeStop(host: Host<unknown>, logger: Logger, graceMs: number): Promise<void> {
  if (graceMs === 0) return;
  const untilMs = performance.now() + graceShare * graceMs;
  const checkpoint = host.checkpointBeforeStop();
  if (checkpoint.isPending) logger.write('info', 'stopping: waiting for a checkpoint, to shorten the next start', {});
  while (checkpoint.isPending && host.phase === 'running' && performance.now() < untilMs) await sleep(pollMs);
}
