import { assert, checkpointIntervalBytes } from '@kimberlite/base';
import { dueMax } from '../checkpoint/state.ts';
import { armTimer } from '../core/timers.ts';
import type { Replica } from '../replica.ts';
import { writesSegments } from './encode.ts';
import { isKept, updateHeld } from './retention.ts';
import type { Adoptable } from './state.ts';

// A state holds its changes in memory until it adopts a checkpoint that covers them. Adopting and writing take turns,
// so that each checkpoint adds only what has changed since the one before.

/**
 * The most bytes of changes that may await a checkpoint. That is one interval more than a primary allows without a
 * checkpoint quorum, so only a replica that is slower than its peers reaches it.
 */
const backlogBytesMax = (dueMax + 1) * checkpointIntervalBytes;

/**
 * Starts to adopt the latest written checkpoint, which makes its segments the base of the state. That waits until it is
 * one of the kept checkpoints.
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
 * The first checkpoint in segments writes the whole state. For a large one that takes many intervals, so writes may
 * continue for as long as they did under the earlier schedule: up to half the state's size.
 */
export function isConverting<S>(r: Replica<S>): boolean {
  const { writing } = r.checkpointing;
  if (r.segments.base !== null || writing === null || !writesSegments(r, r.versions.inForce)) return false;
  const allowedBytes = (r.machine.sizeBytes?.(writing.state) ?? 0) / 2;
  return allowedBytes > checkpointIntervalBytes && r.segments.appliedBytes - writing.appliedBytes < allowedBytes;
}
