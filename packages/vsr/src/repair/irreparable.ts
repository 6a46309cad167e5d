import { otherReplicas } from '../core/role.ts';
import type { Replica } from '../replica.ts';

/**
 * Builds the fatal error for damage that no peer can repair, with the operator's options. It also lists damaged
 * checkpoints, whose state the log was needed to rebuild.
 */
export function irreparable<S>(r: Replica<S>, what: string): Error {
  const { refs, damaged } = r.checkpointing;
  const ops = refs.filter(({ checksum }) => damaged.has(checksum)).map(({ header }) => header.op);
  const lost =
    ops.length === 0
      ? what
      : `the state cannot be read (damaged: the checkpoint at op ${ops.join(' and at op ')}), and not be made again of the log: ${what}`;
  // Standbys cannot supply uncommitted ops or take over, but they usually have every committed op.
  const standbys = otherReplicas(r);
  const backup =
    standbys.length === 0
      ? 'the newest backup'
      : `a backup, the newest of which you can take now from the directory of replica ${standbys.join(' or ')}: it has no vote, and follows this one`;
  return new Error(
    `${lost}. There is no other replica to repair it from. "kimberlite verify DIR" lists what is damaged in the data directory; "kimberlite restore" begins a new cluster with ${backup}.`,
  );
}
