import type { ReplicaId } from '@kimberlite/base';
import type { NodeTimers } from '../platform/timers.ts';

// A valid request of a million tiny values takes longer to decode and apply than the failure timeout, and neither can
// be interrupted. A node therefore warns its peers before it handles a large input. A notice only delays timeouts, so
// it cannot affect safety. It travels as the payload of a WebSocket ping, which every release answers and otherwise
// ignores. TLS holds back the writes of a blocked thread, so there the watchdog's thread sends a copy.

/** The smallest input that is announced. */
const announcedBytesMin = 65_536;
/** The announced pause per byte of input. It exceeds what the costliest content takes on a slow host. */
const pauseMsPerByte = 2 / 1024;
/** The longest pause of one notice. It is below the three seconds after which a peer closes a silent connection. */
const pauseMsMax = 2_000;
/** Work that keeps sending notices may take this long in all. Release 0.4.0 allows only `pauseMsMax`. */
const prolongedMsMax = 30_000;
/**
 * How long a pause notice stays in effect. It outlasts the pause itself, because the large request may wait in a queue
 * before it is applied.
 */
export const noticeMs = 3_000;
/** A notice is repeated after this time, if large inputs still arrive. */
const repeatMs = 500;

/** Whether a notice comes from work that is under way and may go on. */
export const isProlonged = (pauseMs: number): boolean => pauseMs > pauseMsMax && pauseMs < prolongedMsMax;

const prefix = 'pause ';

export const encodePauseNotice = (pauseMs: number): string => `${prefix}${pauseMs}`;

/** The announced milliseconds, or null for any other ping. */
export function decodePauseNotice(payload: string): number | null {
  const digits = payload.startsWith(prefix) ? payload.slice(prefix.length) : '';
  return /^\d{1,9}$/.test(digits) ? Math.min(prolongedMsMax, Number(digits)) : null;
}

export interface PauseNoticesOptions {
  readonly timers: Pick<NodeTimers, 'allowDelay' | 'hold'>;
  /** Sends a notice to every peer at once. */
  readonly broadcast: (pauseMs: number) => void;
  readonly primary: () => number | undefined;
}

/** Announces that this node may pause, and extends the failure timeouts for a peer that has done so. */
export class PauseNotices {
  private readonly options: PauseNoticesOptions;
  private latest = { pauseMs: 0, atMs: 0 };
  /** When `announce` was first called in this iteration of the event loop, or null. */
  private busySinceMs: number | null = null;

  constructor(options: PauseNoticesOptions) {
    this.options = options;
  }

  /** Call it before handling this many bytes of a client's input at once. */
  announceInput(bytes: number): void {
    if (bytes >= announcedBytesMin) this.announce(bytes * pauseMsPerByte);
  }

  /**
   * Tells the peers that this node is alive while it cannot send heartbeats. Each call postpones their failure timeout,
   * so repeat it for as long as the work lasts.
   */
  announceProgress(): void {
    this.announce(pauseMsMax, prolongedMsMax - 1);
  }

  /**
   * Call it before work that may block the event loop for this long. A later call in the same iteration prolongs the
   * pause.
   */
  announce(blockedMs: number, totalMsMax = prolongedMsMax): void {
    const [pauseMs, nowMs] = [Math.min(pauseMsMax, Math.ceil(blockedMs)), performance.now()];
    if (this.busySinceMs === null) {
      this.busySinceMs = nowMs;
      setImmediate(() => (this.busySinceMs = null));
    }
    if (pauseMs <= this.latest.pauseMs && nowMs - this.latest.atMs < repeatMs) return;
    this.latest = { pauseMs, atMs: nowMs };
    const busyMs = Math.floor((nowMs - this.busySinceMs) / repeatMs) * repeatMs;
    const totalMs = Math.min(totalMsMax, busyMs + pauseMs);
    this.options.broadcast(totalMs);
    // Also postpone this primary's abdication, because the backups will apply the same request and cannot answer
    // meanwhile.
    this.options.timers.allowDelay('abdicate', totalMs, noticeMs);
  }

  received(from: ReplicaId, pauseMs: number): void {
    const { timers, primary } = this.options;
    const timer = from === primary() ? 'heartbeat-timeout' : 'abdicate';
    timers.allowDelay(timer, Math.min(pauseMsMax, pauseMs), noticeMs);
    // Count from this notice, so that a failure during or after long work is detected as quickly as after short work.
    if (isProlonged(pauseMs)) timers.hold(timer, (setMs, dueMs) => performance.now() + pauseMsMax + dueMs - setMs);
  }
}
