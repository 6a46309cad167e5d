import { otherReplicas } from '../core/role.ts';
import type { Replica } from '../replica.ts';

/**
 * Builds the fatal error for damage that no peer can repair, with the operator's options. It also lists damaged
 * checkpoints, whose state the log was needed to rebuild.
 */
export function irreparable<S>(r: Replica<S>, what: string): Error {
  const { refs, damaged } = r.checkpointing;
  const ops = refs.filter(({ checksum }) => damaged.has(checksum)).map(({ header }) => header.op);
  const { unobtainable } = r.segments;
  const segment = unobtainable === null ? '' : `; segment ${unobtainable} is lost`;
  const lost =
    ops.length === 0
      ? what
      : `the state cannot be read (damaged: the checkpoint at op ${ops.join(' and at op ')}${segment}) or rebuilt from the log: ${what}`;
  // Standbys cannot supply uncommitted ops or take over, but they usually have every committed op.
  const standbys = otherReplicas(r);
  const backup =
    standbys.length === 0
      ? 'the newest backup'
      : `a backup, which you can take now from the directory of standby replica ${standbys.join(' or ')}`;
  return new Error(
    `${lost}. There is no other replica to repair it from. Run "kimberlite verify DIR" to list the damage, and "kimberlite restore" to start a new cluster from ${backup}.`,
  );
}
