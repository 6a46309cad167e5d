import { assert, type Checksum, type SegmentSource, SegmentUnavailable } from '@kimberlite/base';
import type { SegmentReader } from '@kimberlite/log';
import { type CacheStatus, holdState, type ReplicaSegments, type ReplicaState } from '@kimberlite/vsr';
import type { HostOptions } from '../context/host-options.ts';
import type { Ports } from '../context/ports.ts';
import { ReadAhead } from './read-ahead.ts';

const cacheBytesDefault = 268_435_456;
/** A read that takes this long has waited for the device, not just for the system's page cache. */
const slowReadUs = 150;
/**
 * The disk counts as slow once a score comes within 1 of this value, which is also the score's maximum. Each slow read
 * adds 1 to the score, and each fast read subtracts `fastReadLead`. Fewer slow reads may only have been delayed by a
 * garbage collection.
 */
const slowLeadMin = 4;
/**
 * How much a fast read lowers the score of slow reads. It is below 1, because a disk is slow even if the system's page
 * cache answers most reads.
 */
const fastReadLead = 1 / 4;
/** Background reads are not timed, so one read blocks this often to show whether the disk is still slow. */
const sampleEveryUs = 100_000;
/**
 * How long the disk counts as slow after slow reads. It must last a while, because reading ahead then hides the very
 * delay that triggered it.
 */
const slowForUs = 10_000_000;
/** For this long after a segment was read from disk, further cache misses are expected. */
const coldForUs = 10_000_000;

export interface HostSegmentsOptions<State> {
  readonly host: Pick<HostOptions<State>, 'cacheBytes' | 'hasher' | 'stateMachine'> & {
    readonly ports: Pick<Ports, 'clock' | 'timers' | 'metrics' | 'network'>;
  };
  /** These two are undefined until the replica has booted. */
  readonly reader: () => Pick<SegmentReader, 'read' | 'readNow'> | undefined;
  readonly replica: () => ReplicaState<State> | undefined;
  /** Tells the peers at once that this replica is alive. */
  readonly keepAlive: () => void;
  /** Called after the current input, for each segment that could not be read. */
  readonly onLost: (name: Checksum) => void;
}

/**
 * Supplies the state machine with segments from the log, and keeps the time that this takes from harming other work.
 */
export class HostSegments<State> implements SegmentSource {
  /** The total time and number of reads. */
  readUs = 0;
  reads = 0;
  private readonly options: HostSegmentsOptions<State>;
  private readonly ahead: ReadAhead;
  private cacheBytes: number;
  private readBytes = 0;
  private counted = { readUs: 0, reads: 0, readBytes: 0 };
  /**
   * Since when the peers have had no sign of life: the first read or dry run of this event-loop iteration, or the last
   * keep-alive after it.
   */
  private silentSinceUs: number | null = null;
  private awaitsIterationEnd = false;
  private slowLead = 0;
  private slowUntilUs = 0;
  private lastReadUs = Number.NEGATIVE_INFINITY;
  /** See `ReplicaSegments.limitWait`. */
  private untilReadUs: number | null = null;
  /** Whether a prefetch waits for a background read. */
  private isAwaited = false;
  private isConfined = false;
  private lost: Checksum | null = null;

  constructor(options: HostSegmentsOptions<State>) {
    this.options = options;
    this.cacheBytes = this.cacheBytesBeside(0);
    this.ahead = new ReadAhead((name, done) =>
      options.reader()?.read(name, (bytes) => {
        done(bytes);
        if (this.isAwaited) options.host.ports.timers.set('search', 0);
        this.isAwaited = false;
      }),
    );
    const { metrics } = options.host.ports;
    metrics.watchGauge?.('cache_bytes', () => this.status().cachedBytes);
    metrics.watchGauge?.('cache_changed_bytes', () => this.status().changedBytes);
    metrics.watchGauge?.('cache_limit_bytes', () => this.cacheBytes);
  }

  /**
   * Creates the port through which the replica uses segments. Returns undefined for a state machine whose checkpoints
   * hold the whole state.
   */
  forReplica(tableBytes = 0): ReplicaSegments<State> | undefined {
    this.cacheBytes = this.cacheBytesBeside(tableBytes);
    const { hasher, stateMachine } = this.options.host;
    const { segmented } = stateMachine;
    if (segmented === undefined) return undefined;
    return {
      create: () => segmented.call(stateMachine, { source: this, hasher, cacheBytes: this.cacheBytes }),
      readUs: () => this.readUs,
      isSlow: () => (this.options.replica()?.now ?? 0) < this.slowUntilUs,
      limitWait: (untilReadUs) => {
        this.untilReadUs = untilReadUs;
      },
      isReading: (name) => {
        const isPending = this.ahead.isPending(name);
        this.isAwaited ||= isPending;
        return isPending;
      },
      expectPause: () => {
        const { network, clock } = this.options.host.ports;
        network.expectPause?.();
        this.keepAliveIfDue((this.silentSinceUs ??= clock.read().monotonicUs));
      },
    };
  }

  read(name: Checksum): Uint8Array {
    this.silentSinceUs ??= this.options.host.ports.clock.read().monotonicUs;
    if (this.mustNotWait() && this.ahead.request(name)) {
      this.isAwaited = true;
      this.ahead.start();
      throw new SegmentUnavailable(name, 'slow');
    }
    const bytes = this.ahead.take(name) ?? this.readFromDisk(name);
    // Extend the time for which segments are kept. One that was read for an earlier write must now last until this
    // write is applied.
    if (this.isKeeping) this.slowUntilUs = Math.max(this.slowUntilUs, (this.options.replica()?.now ?? 0) + slowForUs);
    if (this.untilReadUs !== null) this.ahead.renew(name);
    this.reads += 1;
    if (bytes === null) this.lost = name;
    else this.readBytes += bytes.length;
    if (!this.isConfined) this.afterReads();
    if (bytes === null) throw new SegmentUnavailable(name, 'lost');
    return bytes;
  }

  readAhead(name: Checksum): void {
    this.ahead.add(name);
    if (!this.isConfined) this.ahead.start();
  }

  /**
   * Call it before code that V8 may terminate. Until `unlimitReads`, a read starts no other I/O, which could be left
   * half done.
   */
  limitReads(): void {
    this.isConfined = true;
  }

  unlimitReads(): void {
    this.isConfined = false;
    this.ahead.start();
    this.afterReads();
  }

  /**
   * Whether this primary has prepared a bulk op after `head`, which may have to read thousands of uncached segments.
   */
  expectsLongOp({ now, intake }: ReplicaState<State>, head: number): boolean {
    return (
      now < this.lastReadUs + coldForUs &&
      intake.prepared.some(({ op, bulkGroups }) => op > head && bulkGroups !== undefined)
    );
  }

  /** Keeps the current state readable until the returned function is called. See `holdState`. */
  hold(): () => void {
    const replica = this.options.replica();
    assert(replica !== undefined, 'a state is held only after the boot');
    return holdState(replica);
  }

  status(): CacheStatus & { readonly cacheBytes: number } {
    const status = this.options.replica()?.segments.states?.status();
    return { cacheBytes: this.cacheBytes, cachedBytes: 0, changedBytes: 0, misses: 0, ...status };
  }

  /**
   * Updates the counters, which is too costly to do for each read, and frees the kept segments once reads are no longer
   * slow.
   */
  countReads(): void {
    const { readUs, reads, readBytes, counted } = this;
    const { metrics } = this.options.host.ports;
    if ((this.options.replica()?.now ?? 0) > this.slowUntilUs) this.ahead.clear();
    if (reads === counted.reads) return;
    metrics.count('segment_reads_total', reads - counted.reads);
    metrics.count('segment_read_bytes_total', readBytes - counted.readBytes);
    metrics.count('segment_read_seconds_total', (readUs - counted.readUs) / 1_000_000);
    this.counted = { readUs, reads, readBytes };
  }

  private cacheBytesBeside(tableBytes: number): number {
    const { cacheBytes = cacheBytesDefault } = this.options.host;
    return typeof cacheBytes === 'number' ? cacheBytes : cacheBytes(tableBytes);
  }

  private get isSlowNow(): boolean {
    return this.slowLead > slowLeadMin - 1;
  }

  /**
   * Whether segments that are read now should be kept. A mutation's rows are read again when they are stored, and the
   * cache may not hold them all.
   */
  private get isKeeping(): boolean {
    return this.isSlowNow && (this.untilReadUs !== null || this.isConfined);
  }

  private mustNotWait(): boolean {
    if (this.untilReadUs === null || this.readUs < this.untilReadUs || !this.isSlowNow) return false;
    return this.options.host.ports.clock.read().monotonicUs < this.lastReadUs + sampleEveryUs;
  }

  private readFromDisk(name: Checksum): Uint8Array | null {
    const { clock } = this.options.host.ports;
    const startUs = clock.read().monotonicUs;
    const bytes = this.options.reader()?.readNow(name) ?? null;
    const endUs = clock.read().monotonicUs;
    this.readUs += endUs - startUs;
    this.lastReadUs = endUs;
    this.slowLead = Math.max(
      0,
      Math.min(slowLeadMin, this.slowLead + (endUs - startUs >= slowReadUs ? 1 : -fastReadLead)),
    );
    if (this.isSlowNow) this.slowUntilUs = endUs + slowForUs;
    if (bytes !== null && this.isKeeping) this.ahead.keep(name, new Uint8Array(bytes));
    return bytes;
  }

  private afterReads(): void {
    const { lost, options } = this;
    this.lost = null;
    if (lost !== null) options.host.ports.timers.defer(() => options.onLost(lost));
    if (this.silentSinceUs !== null) this.keepAliveIfDue(this.silentSinceUs);
  }

  /**
   * Sends the peers a keep-alive if this event-loop iteration has blocked for too long. It counts the time between
   * reads too, because using a page can take much longer than reading it.
   */
  private keepAliveIfDue(silentSinceUs: number): void {
    const { options } = this;
    const { clock, timers } = options.host.ports;
    if (!this.awaitsIterationEnd) {
      this.awaitsIterationEnd = true;
      timers.defer(() => {
        this.awaitsIterationEnd = false;
        this.silentSinceUs = null;
      });
    }
    const nowUs = clock.read().monotonicUs;
    const heartbeatMs = options.replica()?.timing.heartbeatMs ?? Number.POSITIVE_INFINITY;
    if (nowUs - silentSinceUs < heartbeatMs * 1000) return;
    this.silentSinceUs = nowUs;
    options.keepAlive();
  }
}
