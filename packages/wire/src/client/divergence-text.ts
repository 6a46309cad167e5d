import { unreachable } from '@kimberlite/base';
import type { DivergenceStatus } from '@kimberlite/vsr';

/** Describes in one line why a replica is quarantined and how its repair is progressing. */
export function describeDivergence(divergence: DivergenceStatus): string {
  return `${whatHappened(divergence)}; ${whatIsDone(divergence)}`;
}

/** Enough of a hash to distinguish it from another. */
const short = (hash: string): string => hash.slice(0, 8);

function whatHappened({ cause, op, own, majority }: DivergenceStatus): string {
  const against = `: ${short(own)} here, ${short(majority)} on the majority`;
  switch (cause) {
    case 'state':
      return `its state differs at op ${op}${against}`;
    case 'sessions':
      return `its client sessions differ at op ${op}${against}`;
    case 'checkpoint':
      return `its checkpoint at op ${op} differs${against}`;
    case 'memory':
      return `its memory is damaged (found at op ${op}: ${own})`;
    case 'restart':
      return `its state had diverged at op ${op} before the last restart`;
    case 'no-majority':
      return `the replicas differ at op ${op} (${short(own)} here), and no majority agrees`;
    default:
      return unreachable(cause);
  }
}

function whatIsDone({ progress, untilOp }: DivergenceStatus): string {
  switch (progress) {
    case 'fetching-checkpoint':
      return 'it is fetching a checkpoint from its peers; no action is needed';
    case 'reading-checkpoint':
      return 'it is loading a verified checkpoint; no action is needed';
    case 'replaying':
      return `it is replaying its log up to op ${untilOp}; no action is needed`;
    case 'diverged-again':
      return 'it diverged again after a rebuild and stays quarantined; check that it runs the same version and machine module as its peers, then restart it';
    case 'standing-still':
      return 'reads and writes have stopped; restart the nodes one at a time';
    default:
      return unreachable(progress);
  }
}
