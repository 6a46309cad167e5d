import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '@kimberlite/host';
import type { PeerNetwork } from '../peers/peer-network.ts';

/**
 * How long to wait for clients to connect to the next primary: enough for a handshake with TLS at a round trip of 100
 * ms. They keep that connection for twice as long.
 */
const waitMsMax = 500;
const pollMs = 10;

/**
 * Tells clients which replica will be the next primary, and waits briefly for them to connect to it. Call it just
 * before a planned handover; this primary keeps serving meanwhile.
 */
export async function announceHandover(
  host: Host<unknown>,
  peers: Pick<PeerNetwork, 'isConnected'>,
  graceMs: number,
): Promise<void> {
  if (graceMs <= 0) return;
  const untilMs = performance.now() + Math.min(waitMsMax, graceMs);
  const notice = host.announceHandover((peer) => peers.isConnected(peer));
  while (notice.isPending && performance.now() < untilMs) await sleep(pollMs);
}
