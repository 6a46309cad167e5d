import { type Checksum, type SegmentSource, SegmentUnavailable } from '@kimberlite/base';
import { isSameCall, keptMs } from './attempts.ts';
import type { SegmentReads } from '../sandbox/ports.ts';
import type { Call } from './call.ts';

// A handler cannot pause, so a call that waits too long for the disk is stopped and runs again. It keeps the segments
// that it has read, so that each attempt gets further however small the cache is.
//
// For example, a first attempt may wait 20 ms for the disk. A query whose attempts have waited 400 ms in all may wait
// 100 ms in the next.

/**
 * How long one attempt may wait for the disk. Each attempt repeats the work of the one before, so the allowance grows
 * as a share of the call's total wait.
 */
const allowance = { msMin: 20, msMax: 1_000, share: 1 / 4, shareMin: 1 / 16 } as const;
/** A call fails once its attempts have waited this long, which is also the limit of a query. */
export const diskWaitMsMax = 60_000;
/**
 * The most bytes of data segments that all calls waiting for another attempt may retain. Beyond that, they rely on the
 * cache.
 */
const keptBytesMax = 67_108_864;

/** A call that waits for another attempt. */
interface Stopped {
  /** The call that was stopped. Null stands for the work between calls, such as finding the due timers. */
  readonly call: Call | null;
  readonly segments: Map<Checksum, Uint8Array>;
  bytes: number;
  waitedMs: number;
  /** The time of its last attempt apart from reads, which the next one repeats. */
  repeatedMs: number;
  atMs: number;
}

const allowedMs = (stopped: Stopped | undefined): number =>
  Math.min(allowance.msMax, Math.max(allowance.msMin, allowance.share * (stopped?.waitedMs ?? 0)));

/** Limits the reads of segments inside the sandbox. A termination can interrupt any method that runs there. */
export class ColdReads {
  /**
   * Why a segment read failed during the latest sandbox run, or null. It is recorded here because a handler can catch
   * the exception.
   */
  unavailable: SegmentUnavailable | null = null;
  private readonly nowMs: () => number;
  private readonly reads: (() => SegmentReads) | undefined;
  private stopped: Stopped[] = [];
  private isInside = false;
  /** The call that reads are charged to, its earlier attempts, and whether its handler has ended. */
  private call: Call | null = null;
  private earlier: Stopped | undefined;
  private hasEnded = false;
  /** When the current attempt began, unless it is the first. */
  private resumedMs = 0;
  /** The time that this attempt has spent in finished reads, and when the read in progress began. */
  private waitedMs = 0;
  private readingSinceMs: number | null = null;

  constructor(nowMs: () => number, reads: (() => SegmentReads) | undefined) {
    this.nowMs = nowMs;
    this.reads = reads;
  }

  /**
   * Wraps a segment source so that reads inside the sandbox are timed and limited. The state must read through the
   * returned source.
   */
  limiting(source: SegmentSource): SegmentSource {
    return {
      read: (name) => {
        if (this.isInside) return this.read(source, name);
        this.expire();
        return source.read(name);
      },
      readAhead: (name) => source.readAhead?.(name),
    };
  }

  /** Call this before entering the sandbox. Returns the milliseconds to add to its timeout for disk reads. */
  enter(kind: Call['kind']): number {
    this.unavailable = null;
    this.isInside = true;
    this.reads?.().limitReads();
    this.expire();
    this.switchTo(null);
    let extraMs = 0;
    for (const each of this.stopped) {
      if ((each.call?.kind ?? 'mutation') === kind) extraMs = Math.max(extraMs, allowedMs(each) - allowance.msMin);
    }
    return Math.ceil(extraMs);
  }

  /** Charges the reads that follow to this call. */
  chargeTo(call: Call | null): void {
    if (call !== this.call) this.switchTo(call);
  }

  /** Whether the call must not get another attempt. */
  get isSpent(): boolean {
    return this.earlier !== undefined && this.earlier.waitedMs >= diskWaitMsMax;
  }

  /** The handler has ended. The call can still be stopped while its constraints are checked. */
  noteEnded(): void {
    this.hasEnded = true;
  }

  /**
   * Call this after leaving the sandbox. Returns whether slow or failed disk reads stopped the work.
   * `terminatedAfterMs` is the sandbox's timeout if that was reached, and otherwise null.
   */
  leave(terminatedAfterMs: number | null): boolean {
    this.isInside = false;
    this.reads?.().unlimitReads();
    const waitedMs = this.waitedMs + (this.readingSinceMs === null ? 0 : this.nowMs() - this.readingSinceMs);
    const isStopped = this.unavailable !== null || (terminatedAfterMs !== null && waitedMs >= terminatedAfterMs / 2);
    if (isStopped) this.noteStopped(waitedMs);
    this.switchTo(null);
    return isStopped;
  }

  private expire(): void {
    if (this.stopped.length > 0) this.stopped = this.stopped.filter(({ atMs }) => this.nowMs() - atMs < keptMs);
  }

  private noteStopped(waitedMs: number): void {
    const stopped = this.earlier ?? {
      call: this.call,
      segments: new Map(),
      bytes: 0,
      waitedMs: 0,
      repeatedMs: 0,
      atMs: 0,
    };
    this.hasEnded = false;
    stopped.atMs = this.nowMs();
    // Do not count the wait for a lost segment, which must never make the call fail.
    if (this.unavailable?.reason === 'lost') return;
    stopped.waitedMs += waitedMs;
    if (this.earlier !== undefined) stopped.repeatedMs = stopped.atMs - this.resumedMs - waitedMs;
    if (this.earlier === undefined) this.stopped.push(stopped);
  }

  private switchTo(call: Call | null): void {
    if (this.hasEnded && this.earlier !== undefined) this.forget(this.earlier);
    this.hasEnded = false;
    this.waitedMs = 0;
    this.readingSinceMs = null;
    this.earlier = this.stopped.length === 0 ? undefined : this.find(call);
    if (this.earlier !== undefined) this.resumedMs = this.nowMs();
    this.call = call;
  }

  private find(call: Call | null): Stopped | undefined {
    return this.stopped.find((each) => (each.call && call ? isSameCall(each.call, call) : each.call === call));
  }

  private forget(stopped: Stopped): void {
    this.stopped = this.stopped.filter((each) => each !== stopped);
  }

  private read(source: SegmentSource, name: Checksum): Uint8Array {
    const kept = this.earlier?.segments.get(name);
    if (kept !== undefined) return kept;
    if (this.waitedMs >= this.waitMsMax()) this.unavailable ??= new SegmentUnavailable(name, 'slow');
    if (this.unavailable !== null) throw this.unavailable;
    const beforeMs = this.readClockMs();
    this.readingSinceMs = this.nowMs();
    try {
      return this.keep(name, source.read(name));
    } catch (error) {
      if (error instanceof SegmentUnavailable) this.unavailable = error;
      throw error;
    } finally {
      this.waitedMs += this.readClockMs() - beforeMs;
      this.readingSinceMs = null;
    }
  }

  /**
   * How long this attempt may wait for the disk. A mutation that can keep all it has read is stopped sooner, because
   * waiting for longer than it takes to repeat its work would save little.
   */
  private waitMsMax(): number {
    const { earlier } = this;
    if (earlier?.call?.kind !== 'mutation' || this.isFull) return allowedMs(earlier);
    return Math.min(
      allowedMs(earlier),
      Math.max(allowance.msMin, allowance.shareMin * earlier.waitedMs, earlier.repeatedMs),
    );
  }

  private get isFull(): boolean {
    return this.stopped.reduce((sum, each) => sum + each.bytes, 0) >= keptBytesMax;
  }

  private readClockMs(): number {
    return this.reads === undefined ? this.nowMs() : this.reads().readUs / 1000;
  }

  /**
   * Keeps a copy of a segment for the call's next attempt. A first attempt keeps nothing, because nearly all calls need
   * no second one. Work between calls keeps nothing either; it only gets more time.
   */
  private keep(name: Checksum, bytes: Uint8Array): Uint8Array {
    const { earlier } = this;
    if (earlier?.call == null || this.isFull) return bytes;
    earlier.bytes += bytes.length;
    earlier.segments.set(name, new Uint8Array(bytes));
    return bytes;
  }
}
