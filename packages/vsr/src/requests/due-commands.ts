import { isInForce } from '@kimberlite/base';
import { agreedClockUs, nextTimestamp } from '../clock/agreement.ts';
import { shouldRecordTime } from '../clock/log-time.ts';
import { armTimer, cancelTimer, setTimer } from '../core/timers.ts';
import { type SystemOp, systemClient } from '../protocol/system-op.ts';
import { wantRound } from '../reads/state.ts';
import type { Replica } from '../replica.ts';
import { awaitSegment } from '../segments/fetch.ts';
import { newSlice, startPrefetch } from '../segments/prefetch.ts';
import { canExpand } from './expansion.ts';
import { whyNotServing } from './serving.ts';
import { createDue } from './state.ts';

// The primary proposes commands that the state machine has scheduled. The replicated state decides what is due, not a
// local timer, so a new primary can safely propose the same command again.

/** The longest timer delay. Longer waits are split, because the wall clock may be stepped meanwhile. */
const stepMs = 1000;
/** How long scheduled commands pause after one did not fit the disks. Clients' deletes may make space meanwhile. */
const withoutSpaceMs = 10_000;
/**
 * The pause used instead of `withoutSpaceMs` if the state machine postpones the work that did not fit. It is shorter,
 * because the next scheduled command is a different one and may fit.
 */
const afterPostponementMs = 2000;

/** Queues a due command, or background work if the primary is idle. */
export function considerDue<S>(r: Replica<S>): void {
  if (r.intake.due.proposed || r.wal.diskFull || whyNotServing(r) !== null) return;
  if ((r.space.wantedBytes ?? r.space.waitingClient) !== null || r.now < r.space.dueAfterUs) return;
  if (r.segments.prefetches.has(r.intake.due)) return;
  const first = r.machine.firstCommand?.(r.state) ?? null;
  const command = first === null ? (dueNow(r) ?? commandOf(backgroundCommand(r))) : commandOf(withClock(r, first));
  if (first === null && awaitsPrefetch(r, command)) return;
  if (command === null) return recordTime(r);
  r.intake.due.proposed = true;
  r.members.queue = [...r.members.queue, command];
}

/**
 * Starts prefetching a scheduled command's data if necessary, and returns whether the command must wait for that.
 * `considerDue` tries again when the prefetch has ended.
 */
function awaitsPrefetch<S>(r: Replica<S>, command: SystemOp | null): boolean {
  const { due } = r.intake;
  const s = r.segments;
  const { prefetchedCommand } = s;
  s.prefetchedCommand = null;
  if (s.base === null || command?.type !== 'command') return false;
  const request = { client: systemClient, checksum: r.hasher(command.body), body: command.body };
  if (request.checksum === prefetchedCommand) return false;
  if (!startPrefetch(r, due, [request], { timestamp: nextTimestamp(r) ?? 0, slice: newSlice(r) })) return false;
  s.prefetchedCommand = request.checksum;
  due.changed = true;
  return true;
}

/**
 * Gives up a proposed command that the disks cannot store. It is proposed again when the wait for space ends. If
 * waiting cannot help, the primary proposes the state machine's command that postpones this work, which would otherwise
 * block all later scheduled work.
 */
export function postponeDue<S>(r: Replica<S>, body: Uint8Array): void {
  const { latest } = r.intake.due;
  r.intake.due = createDue();
  if (r.space.wantedBytes !== null) return;
  const mayPostpone = latest?.body === body && isInForce('postponed-due-work', r.versions.inForce);
  const postponement = mayPostpone ? latest.postponement : undefined;
  if (postponement !== undefined) proposeSystemOp(r, { type: 'command', body: postponement });
  const pauseMs = postponement === undefined ? withoutSpaceMs : afterPostponementMs;
  r.space.dueAfterUs = r.now + pauseMs * 1000;
  setTimer(r, 'due', pauseMs + 1);
  armTimer(r, 'rest', 0);
}

const commandOf = (body: Uint8Array | null): SystemOp | null => body && { type: 'command', body };

export function proposeSystemOp<S>(r: Replica<S>, op: SystemOp): void {
  if (r.wal.diskFull || whyNotServing(r) !== null || r.members.queue.length > 1) return;
  r.members.queue = [...r.members.queue, op];
}

/**
 * Builds a command from the agreed time, or returns null if the clocks do not agree. No client request is admitted then
 * either, so none can overtake the command.
 */
function withClock<S>(r: Replica<S>, command: (clockUs: number) => Uint8Array): Uint8Array | null {
  const clockUs = agreedClockUs(r);
  return clockUs === null ? null : command(clockUs);
}

function recordTime<S>(r: Replica<S>): void {
  if (isIdle(r) && shouldRecordTime(r)) r.members.queue = [{ type: 'nothing' }];
}

const isIdle = <S>(r: Replica<S>): boolean =>
  r.intake.queue.length === 0 && r.members.queue.length === 0 && r.head === r.applied;

function dueNow<S>(r: Replica<S>): SystemOp | null {
  if (!r.intake.due.changed) return null;
  r.intake.due.changed = false;
  try {
    return readDue(r);
  } catch (error) {
    awaitSegment(r, error, true);
    setTimer(r, 'due', r.timing.repairMs);
    return null;
  }
}

function readDue<S>(r: Replica<S>): SystemOp | null {
  const next = r.machine.due?.(r.state, r.intake.isGrowthStopped) ?? null;
  if (next === null) {
    cancelTimer(r, 'due');
    return null;
  }
  const timestamp = nextTimestamp(r);
  if (timestamp === null) wantRound(r);
  if (timestamp !== null && timestamp >= next.atUs) {
    r.mark('timer-due');
    r.intake.due.latest = { body: next.body, postponement: next.postponement };
    const needsExpansion = canExpand(r) && next.needsExpansion?.(timestamp) === true;
    return needsExpansion ? { type: 'command', body: next.body, needsExpansion } : commandOf(next.body);
  }
  const awayMs = timestamp === null ? stepMs : Math.ceil((next.atUs - timestamp) / 1000);
  setTimer(r, 'due', Math.min(awayMs, stepMs));
  return null;
}

function backgroundCommand<S>(r: Replica<S>): Uint8Array | null {
  return isIdle(r) ? (r.machine.unfinished?.(r.state) ?? null) : null;
}
