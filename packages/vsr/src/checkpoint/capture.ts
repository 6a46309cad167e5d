import type { PrepareHeader } from '@kimberlite/base';
import { branchState } from '../execution/branch.ts';
import type { Replica } from '../replica.ts';
import { copySessions } from '../sessions/state.ts';
import { encodeContent } from './content.ts';
import { advanceSchedule } from './schedule.ts';
import { dueMax } from './state.ts';

/** Captures a checkpoint after an applied op if a regular one is due or the op requested an extra one. */
export function considerCheckpoint<S>(r: Replica<S>, header: PrepareHeader, extra: boolean): void {
  const c = r.checkpointing;
  const due = advanceSchedule(r, header);
  if (due) c.passedSinceStable += 1;
  // A checkpoint that a quorum has already passed must not block prepares. A new primary can meet one while catching
  // up.
  if (due && header.op > c.coveredTo) c.due = [...c.due, header.op].slice(-dueMax);
  if (due || extra) captureCheckpoint(r, header);
}

function captureCheckpoint<S>(r: Replica<S>, header: PrepareHeader): void {
  const c = r.checkpointing;
  const [newest] = c.refs;
  // During replay, rewrite an existing checkpoint only if it is damaged.
  if (newest !== undefined && header.op <= newest.header.op && !isDamagedAt(r, header.op)) return;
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
  };
  branchState(r);
  writeNext(r);
}

const isDamagedAt = <S>(r: Replica<S>, op: number): boolean =>
  r.checkpointing.refs.some((ref) => ref.header.op === op && r.checkpointing.damaged.has(ref.checksum));

export function writeNext<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  if (c.writing !== null || c.waiting === null) return;
  const { header, ...content } = c.waiting;
  c.writing = c.waiting;
  c.waiting = null;
  r.out.push({ type: 'write-checkpoint', header, content: encodeContent(content, r.machine) });
}

/** Discards all unfinished checkpoints, because they were captured from a diverged state. */
export function discardWriting<S>(r: Replica<S>): void {
  const c = r.checkpointing;
  c.waiting = null;
  c.written = null;
  c.due = [];
  c.isDiscarded = c.writing !== null;
}
