import { backoffMs } from '@kimberlite/base';
import type { Log } from '@kimberlite/log';
import type { Message } from '@kimberlite/vsr';
import type { Ports } from '../context/ports.ts';

/**
 * The pause between checks for free space doubles within these bounds. A check may cost as much as writing a log file.
 */
const pauseMs = 500;
const pauseMaxMs = 8_000;

/**
 * Bytes of prepares that may wait for the disk. The other replicas keep committing, so a full or slow disk would
 * otherwise fill the memory. A dropped prepare is treated as a lost message, and is repaired later.
 */
export const logWaitingBytesMax = 33_554_432;

/** While the disk is full or slow: logs that, retries periodically, and bounds the pending writes. */
export class DiskSpaceMonitor {
  private readonly ports: Pick<Ports, 'journal' | 'timers' | 'metrics'>;
  private readonly log: () => Log | undefined;
  private retries = 0;
  private isDropping = false;

  constructor(ports: Pick<Ports, 'journal' | 'timers' | 'metrics'>, log: () => Log | undefined) {
    this.ports = ports;
    this.log = log;
  }

  /** Call it when the disk becomes full or has space again. */
  changed(full: boolean): void {
    const { journal: logger, timers } = this.ports;
    this.retries = 0;
    if (!full) {
      timers.cancel('space');
      return logger.write('info', 'disk space is available again; writes resume', {});
    }
    const message =
      'the disk is full: pending writes wait and new ones are refused, but reads continue. Free space on the file system of the data directory; the node resumes automatically.';
    logger.write('error', message, { usedBytes: this.log()?.usedBytes() ?? 0 });
    this.arm();
  }

  /** The `space` timer has fired. */
  check(): void {
    const log = this.log();
    if (log?.isFull() !== true) return;
    log.tryAgain();
    this.arm();
  }

  private arm(): void {
    this.ports.timers.set('space', backoffMs(pauseMs, this.retries++, { maxMs: pauseMaxMs }));
  }

  /** Returns false for a prepare while too many bytes wait for the disk. */
  accepts(type: Message['type']): boolean {
    if (type !== 'prepare' && type !== 'repair-prepare') return true;
    const isTooMuch = (this.log()?.waitingBytes() ?? 0) > logWaitingBytesMax;
    if (isTooMuch !== this.isDropping) {
      const logger = this.ports.journal;
      this.isDropping = isTooMuch;
      if (isTooMuch) logger.write('warn', 'the disk cannot keep up; dropping prepares until it catches up', {});
      else logger.write('info', 'the disk has caught up', {});
    }
    if (isTooMuch) this.ports.metrics.count('prepares_dropped_total', 1);
    return !isTooMuch;
  }
}
