import { assert, checkpointIntervalBytes } from '@kimberlite/base';
import { dueMax } from '../checkpoint/state.ts';
import { armTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';
import { writesSegments } from './encode.ts';
import { isKept, updateHeld } from './retention.ts';
import type { Adoptable } from './state.ts';

// A state holds its changes in memory until it adopts a checkpoint that covers them, which means that it reads them
// from that checkpoint's segments instead. Each checkpoint is adopted before the next is written, so that the next adds
// only what has changed since.

/**
 * The most bytes of changes that may await a checkpoint. The primary stops preparing after `dueMax` checkpoint
 * intervals without a quorum. This limit is one interval higher, so only a replica that is slower than its peers
 * reaches it.
 */
const backlogBytesMax = (dueMax + 1) * checkpointIntervalBytes;

/**
 * Starts switching the state to read its unchanged data from the segments of the latest written checkpoint. This waits
 * until that checkpoint is among those that the replica keeps.
 */
export function considerAdoption<S>(r: Replica<S>): void {
  const { segments: s, checkpointing: c } = r;
  const next = s.adoptable;
  if (next === null || c.writing !== null || c.written === next.ref) return;
  assert(s.adopting === null, 'one checkpoint is adopted at a time');
  s.adoptable = null;
  if (!isKept(r, next.ref.checksum)) return;
  if (s.base !== null) s.retired = [...s.retired, { generation: s.generation, ...s.base }];
  s.base = { ref: next.ref, root: next.root };
  if (s.fetch.checksNextBase) s.fetch.check = 'due';
  s.fetch.checksNextBase = false;
  updateHeld(r);
  startAdoption(r, next, 0);
}

export function startAdoption<S>(r: Replica<S>, next: Adoptable<S>, delayMs: number): void {
  r.segments.adopting = { ...next, steps: next.stored.adopt(() => r.execution.partial?.state ?? r.state) };
  armTimer(r, 'adopt', delayMs);
}

/** Whether so many changes wait for the checkpoint in progress that no more may be made. */
export function isBacklogged<S>(r: Replica<S>): boolean {
  const { segments: s, checkpointing: c } = r;
  if (s.appliedBytes - s.adoptedBytes < backlogBytesMax || !writesSegments(r, r.versions.inForce)) return false;
  return (s.adopting ?? c.writing ?? c.waiting) !== null && !isConverting(r);
}

/**
 * Whether a large state is being stored in segments for the first time, and writes may continue meanwhile. That
 * checkpoint writes the whole state and takes many intervals. Changes may therefore accumulate up to half the state's
 * size, as they did between whole-state checkpoints.
 */
export function isConverting<S>(r: Replica<S>): boolean {
  const { writing } = r.checkpointing;
  if (r.segments.base !== null || writing === null || !writesSegments(r, r.versions.inForce)) return false;
  const allowedBytes = (r.machine.sizeBytes?.(writing.state) ?? 0) / 2;
  return allowedBytes > checkpointIntervalBytes && r.segments.appliedBytes - writing.appliedBytes < allowedBytes;
}
