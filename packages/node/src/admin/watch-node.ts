import { membersOf } from '@kimberlite/vsr';
import type { NodeParts } from './node-parts.ts';

/** Registers the metrics that are read from the node at each scrape. */
export function watchNode({ heap, host, metrics, peers }: NodeParts): void {
  metrics.watchReplica(() => host.status());
  metrics.watchPeers(() => peers.connections(membersOf(host.group())));
  metrics.watchHealth(() => host.statusRow(), heap);
}
