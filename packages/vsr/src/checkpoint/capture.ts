import { assert, type PrepareHeader } from '@kimberlite/base';
import { branchState } from '../execution/branch.ts';
import type { Replica } from '../replica.ts';
import { considerAdoption, isConverting } from '../segments/adoption.ts';
import { writeSegmented, writesSegments } from '../segments/encode.ts';
import { copySessions } from '../sessions/state.ts';
import { countCapture } from '../space/state.ts';
import { encodeContent } from './content.ts';
import { advanceSchedule, type OpCost } from './schedule.ts';
import { dueMax } from './state.ts';

/** Captures a checkpoint after an applied op if a regular one is due or the op requested an extra one. */
export function considerCheckpoint<S>(r: Replica<S>, header: PrepareHeader, extra: boolean, cost: OpCost): void {
  const c = r.checkpointing;
  const due = advanceSchedule(r, header, cost);
  if (due) c.passedSinceStable += 1;
  // Add the op to `due`, the checkpoints that wait for a quorum, only if no quorum is known to have this checkpoint or
  // a later one. A full `due` list blocks prepares, so an old checkpoint in it would stall a new primary that is
  // catching up.
  if (due && header.op > c.coveredTo && !isConverting(r)) c.due = [...c.due, header.op].slice(-dueMax);
  if (due || extra) captureCheckpoint(r, header);
}

function captureCheckpoint<S>(r: Replica<S>, header: PrepareHeader): void {
  assert(r.execution.partial === null, 'a checkpoint holds no part of an op');
  const c = r.checkpointing;
  c.capturedOp = header.op;
  c.uncapturedUs = 0;
  const [newest] = c.refs;
  if (newest !== undefined && header.op <= newest.header.op && !isRewrittenAt(r, header.op)) return;
  if (c.waiting !== null) r.mark('checkpoint-overtaken');
  const { living, applied: membership } = r.members;
  const { inForce } = r.versions;
  const sessions = copySessions(r.clientTable.sessions);
  c.waiting = {
    header,
    state: r.state,
    sessions,
    schedule: c.schedule,
    living,
    membership,
    inForce,
    erasure: c.erasure,
    generation: r.segments.generation,
    appliedBytes: r.segments.appliedBytes,
  };
  countCapture(r, header.op);
  branchState(r);
  writeNext(r);
}

/**
 * Whether replay must write the existing checkpoint at `op` again: either it is damaged, or checkpoints are stored in
 * segments, and the state in memory learns which segments hold its data only by writing them.
 */
function isRewrittenAt<S>(r: Replica<S>, op: number): boolean {
  const { refs, damaged } = r.checkpointing;
  return refs.some(
    (ref) => ref.header.op === op && (damaged.has(ref.checksum) || writesSegments(r, r.versions.inForce)),
  );
}

export function writeNext<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  considerAdoption(r);
  if (c.writing !== null || c.waiting === null || r.segments.adopting !== null) return;
  const { header, ...content } = c.waiting;
  c.writing = c.waiting;
  c.waiting = null;
  if (writesSegments(r, content.inForce)) return writeSegmented(r, c.writing);
  r.out.push({ type: 'write-checkpoint', header, content: encodeContent(content, r.machine) });
}

/** Discards all unfinished checkpoints, because they were captured from a state that is dropped. */
export function discardWriting<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  c.waiting = null;
  c.written = null;
  c.due = [];
  r.segments.adoptable = r.segments.adopting = null;
  c.isDiscarded = c.writing !== null;
}
