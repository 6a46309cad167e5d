import type { Event, Replica } from '@kimberlite/vsr';
import type { ReplicaHealth, StatusWarning } from '@kimberlite/wire';
import { CatchUpPacer } from '../catch-up/catch-up-pacer.ts';
import type { HostContext } from '../context/host-context.ts';
import type { DiskStatus, HostPhase } from '../context/host-options.ts';
import { MemoryGuards } from '../memory/memory-guards.ts';
import { SpareSpace } from '../memory/spare-space.ts';
import type { HostSegments } from '../segments/host-segments.ts';
import { ClockMonitor, clockWarnings } from './clock-monitor.ts';
import { DiskSpaceMonitor } from './disk-space.ts';
import { DivergenceLog } from './divergence-log.ts';
import { ErasureMonitor } from './erasure-monitor.ts';
import { LogHistorySaver, oldCopyWarnings } from './old-copies.ts';
import { PackCheck } from './pack-check.ts';
import { ProgressLog } from './progress-log.ts';
import { QuorumHealth } from './quorum-health.ts';
import { ScrubSchedule } from './scrub-schedule.ts';
import { SyncProgress } from './sync-progress.ts';

/** How often connections, memory and warnings are checked while no client or operator asks. */
const monitorIntervalUs = 250_000;

export interface MonitorsOptions<State> extends HostContext<State> {
  readonly segments: HostSegments<State>;
  readonly onView: () => void;
}

/** Owns what observes the replica, its disk and its memory, and derives the health and the warnings from it. */
export class Monitors<State> {
  readonly catchUp = new CatchUpPacer();
  readonly diskSpace: DiskSpaceMonitor;
  readonly divergence: DivergenceLog;
  readonly memory: MemoryGuards<State> | undefined;
  readonly packCheck: PackCheck;
  readonly progress: ProgressLog;
  readonly quorumHealth: QuorumHealth<State>;
  readonly scrub: ScrubSchedule<State>;
  readonly spareSpace: SpareSpace;
  readonly sync: SyncProgress;
  private readonly options: MonitorsOptions<State>;
  private readonly clock: ClockMonitor;
  private readonly erasure: ErasureMonitor;
  private readonly history: LogHistorySaver;
  private loggedCodes: readonly string[] = [];
  private dueUs = 0;

  constructor(options: MonitorsOptions<State>) {
    const { host, replica, log, segments, post } = options;
    const { ports } = host;
    this.options = options;
    this.clock = new ClockMonitor(ports);
    this.diskSpace = new DiskSpaceMonitor(ports, log);
    this.divergence = new DivergenceLog(ports);
    this.erasure = new ErasureMonitor(ports);
    this.history = new LogHistorySaver(host.logHistory);
    this.progress = new ProgressLog(ports, options.onView);
    this.quorumHealth = new QuorumHealth(host, (r) => this.packCheck.completeness(r));
    this.sync = new SyncProgress(ports.journal);
    this.scrub = new ScrubSchedule(options);
    this.packCheck = new PackCheck({ log, scrub: this.scrub, post });
    // Update the guards as soon as the free space is known, even while the state is still loading. Until then, writes
    // are not checked against it.
    const onKnown = (): void => {
      const booted = replica();
      if (booted !== undefined) this.memory?.monitor(booted);
    };
    this.spareSpace = new SpareSpace({ disk: ports.disk, log, onKnown });
    if (ports.heap === undefined || host.stateMachine.heapModel === undefined) return;
    this.memory = new MemoryGuards({
      post: (event) => this.postLater(event),
      cacheBytes: () => segments.status().cacheBytes,
      tableBytes: () => log()?.segments.tableBytes() ?? 0,
      spareSpace: this.spareSpace,
      voterVitals: (r) => this.quorumHealth.voterVitals(r),
      heap: ports.heap,
      model: host.stateMachine.heapModel,
      clock: ports.clock,
      peerLimits: (r, limit) => this.quorumHealth.peerLimits(r, limit),
    });
  }

  /** Call it after the replica has handled events. */
  logProgress(replica: Replica<State>): void {
    this.sync.check(replica);
    this.progress.check(replica);
    this.clock.check(replica);
  }

  /** Starts the checks that are due. Call it last after the replica has handled events. */
  check(replica: Replica<State>, phase: HostPhase): void {
    const log = this.options.log();
    if (phase === 'running' && log !== undefined) this.erasure.check(replica, log);
    if (phase !== 'failed') this.history.check(replica);
    this.scrub.sawCheckpoints(replica.checkpointing.damaged);
    if (replica.now < this.dueUs) return;
    this.dueUs = replica.now + monitorIntervalUs;
    this.quorumHealth.contacts(replica, replica.now);
    // Keep refreshing the free space if it has ever been read, so that no outdated figure remains.
    const needsSpace = (this.memory ?? this.options.host.archives?.afterOp ?? this.spareSpace.bytes) !== undefined;
    if (needsSpace && (phase === 'opening' || phase === 'running')) this.spareSpace.refresh(replica);
    log?.held.release();
    this.memory?.monitor(replica);
    this.catchUp.check(replica);
    this.reportShortDisk(replica);
    this.options.segments.countReads();
    this.logWarnings(this.warnings(replica));
  }

  diskStatus(): DiskStatus {
    const log = this.options.log();
    return {
      ...this.scrub.status(),
      diskUsedBytes: log === undefined ? 0 : log.usedBytes() + log.held.sizeBytes(),
      diskRoom: log === undefined || !log.isLowOnSpace() ? 'enough' : log.isFull() ? 'none' : 'little',
    };
  }

  health(replica: Replica<State>): ReplicaHealth {
    const nowUs = this.options.host.ports.clock.read().monotonicUs;
    return this.quorumHealth.report(replica, nowUs, this.memory?.problem ?? null);
  }

  /** The conditions that an operator should act on now, at most one for each code. */
  warnings(replica = this.options.replica()): readonly StatusWarning[] {
    const own = this.options.host.warnings?.() ?? [];
    if (replica === undefined) return own;
    const memory = this.memory?.warnings(replica) ?? [];
    return [
      ...own,
      ...memory,
      ...clockWarnings(replica),
      ...oldCopyWarnings(replica),
      ...this.packCheck.warnings(replica),
      ...this.catchUp.warnings(),
    ];
  }

  /** Logs each warning once when it appears and once when it clears. */
  private logWarnings(warnings: readonly StatusWarning[]): void {
    const logger = this.options.host.ports.journal;
    const before = this.loggedCodes;
    this.loggedCodes = warnings.map(({ code }) => code);
    for (const { code, message } of warnings) if (!before.includes(code)) logger.write('warn', message, { code });
    for (const code of before) if (!this.loggedCodes.includes(code)) logger.write('info', 'warning cleared', { code });
  }

  /**
   * Tells the replica when disk space runs short, so that it frees what it keeps for lagging peers. That happens well
   * before the disk counts as nearly full, so those files cause no warning or refusal.
   */
  private reportShortDisk({ checkpointing }: Replica<State>): void {
    const { bytes = Number.POSITIVE_INFINITY, lowBytes } = this.spareSpace;
    const isShort = bytes <= 2 * lowBytes || this.options.log()?.isLowOnSpace() === true;
    if (isShort !== checkpointing.isDiskShort) this.postLater({ type: 'disk-short', isShort });
  }

  private postLater(event: Event): void {
    this.options.host.ports.timers.defer(() => this.options.post(event));
  }
}
