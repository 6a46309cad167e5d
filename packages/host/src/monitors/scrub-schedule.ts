// Damage to data that is seldom read could go unnoticed until the other copies are damaged too. The scrub therefore
// reads the whole directory again and again. To leave the disk to the log, it pauses after each step, so that a pass
// takes `scrubSeconds`.
//
// For example, by default 100 GB are read at about 1.2 MB a second. 100 MiB are read at the lowest rate, in under seven
// minutes.

import { type CheckpointRef, type Checksum, op as toOp, type RecoveredLog, unreachable } from '@kimberlite/base';
import type { Found, ScrubStep } from '@kimberlite/log';
import type { Replica } from '@kimberlite/vsr';
import type { HostContext } from '../context/host-context.ts';
import type { DamageStatus } from '../context/host-options.ts';

/** The default time for one scrub, in seconds. Small directories finish sooner. */
export const scrubSecondsDefault = 86_400;
/** The lowest rate, which has no noticeable cost. A small directory is therefore scrubbed more often. */
const bytesPerSecondMin = 262_144;
/**
 * The rate after another process modified a file. A small directory takes seconds, and the disk can still serve the
 * log.
 */
const hurriedBytesPerSecond = 134_217_728;
/** Bounds of the pause between two steps. */
const pauseMinMs = 1;
const pauseMaxMs = 60_000;

/**
 * The most lost segments that are tracked for the damage counters at once. A limit is needed because one lost pack
 * holds thousands.
 */
const segmentsMax = 1_024;

/** The pause before the first step, unless a whole pass is due sooner. */
const firstPauseMs = 10_000;

/**
 * The op above which the scrub may treat log slots as unused. A normal replica whose log view is durable nacks every op
 * above its head, whatever the slot holds. In any other state, damage up there may be the only sign of an op that it
 * acknowledged.
 */
function unusedAbove<State>(replica: Replica<State> | undefined): number {
  return replica?.status === 'normal' && replica.durable.logView === replica.view ? replica.head : Infinity;
}

/** Paces the background scrub, and counts the damage that it or any other reader finds, and the repairs. */
export class ScrubSchedule<State> {
  private readonly options: HostContext<State>;
  private readonly seconds: number;
  private found = 0;
  private repaired = 0;
  /** Prepares found damaged and not appended again yet, by op. */
  private readonly prepares = new Map<number, Checksum>();
  /** Segments found missing or damaged, and not stored again yet, with the pass in which that last happened. */
  private readonly segments = new Map<Checksum, number>();
  private passes = 0;
  private checkpointsDamaged: ReadonlySet<string> = new Set();
  private passBytes = 0;
  private stopped = false;
  private isWaiting = false;
  /** The passes that must end before the normal rate returns. */
  private hurriedPasses = 0;

  constructor(options: HostContext<State>) {
    this.options = options;
    this.seconds = options.host.scrubSeconds ?? scrubSecondsDefault;
  }

  status(): DamageStatus {
    return { damageFound: this.found, damageRepaired: this.repaired };
  }

  /** Records the damage that opening the log found and repaired, and starts the scrub. */
  opened(repaired: number, { slots }: RecoveredLog): void {
    if (repaired > 0) {
      this.note('warn', 'damage found and repaired while opening the log', { pieces: repaired });
      this.count(repaired, repaired);
    }
    for (const { op, id, state } of slots) {
      if (state !== 'faulty' || id === null) continue;
      this.prepares.set(op, id);
      this.count(1, 0);
    }
    const position = this.options.host.scrubPositions?.load() ?? null;
    if (position !== null) this.options.log()?.resumeScrub(position);
    // The first step can wait, because opening the log has just read all of it.
    this.wait(this.hurriedPasses > 0 ? pauseMinMs : Math.min(firstPauseMs, this.seconds * 1000));
  }

  /** Scrubs everything at the high rate, because the process that modified `file` may have modified others. */
  hurry(file: string): void {
    if (this.stopped) return;
    this.note('warn', 'another process modified a data file; checking and repairing the directory now', { file });
    // Hurry two passes, because the one under way may be past the damage already.
    this.hurriedPasses = 2;
    if (this.isWaiting) this.wait(pauseMinMs);
  }

  /** Repairs the packs and finds missing segments now, without reading the segments that are there. */
  repairPacks(): void {
    this.options.log()?.repairPacks(this.checkpoints(), (found) => {
      if (!this.stopped) for (const damage of found) this.onFound(damage);
    });
  }

  /** The `scrub` timer has fired. */
  due(): void {
    const { log, replica } = this.options;
    if (this.stopped) return;
    this.isWaiting = false;
    const unused = (): number => unusedAbove(replica());
    log()?.scrub(this.checkpoints(), (step) => this.scrubbed(step), unused);
  }

  stop(): void {
    this.stopped = true;
    this.options.host.ports.timers.cancel('scrub');
  }

  private scrubbed({ readBytes, found, passEnded, lowestOp, position }: ScrubStep): void {
    if (this.stopped) return;
    this.options.host.scrubPositions?.save(position);
    this.passBytes += readBytes;
    this.settleSegments(passEnded);
    for (const damage of found) this.onFound(damage);
    for (const op of this.prepares.keys()) if (op < lowestOp && this.prepares.delete(op)) this.count(0, 1);
    if (passEnded) {
      this.hurriedPasses = Math.max(0, this.hurriedPasses - 1);
      this.options.host.ports.metrics.count('scrub_passes_total', 1);
      this.note('debug', 'scrub pass finished', { bytes: this.passBytes });
      this.passBytes = 0;
    }
    this.options.host.ports.metrics.count('scrub_read_bytes_total', readBytes);
    this.arm(readBytes);
  }

  private checkpoints(): readonly CheckpointRef[] {
    return this.options.replica()?.durable.checkpoints ?? [];
  }

  private onFound(damage: Found): void {
    const { post } = this.options;
    switch (damage.kind) {
      case 'superblock':
        this.count(damage.copies, damage.copies);
        return this.note('warn', 'repaired damaged copies of the superblock', { copies: damage.copies });
      case 'file-header':
      case 'checkpoint-header':
      case 'header-record':
      case 'missing-file':
      case 'pack':
      case 'padding':
      case 'stray-bytes':
        this.count(1, 1);
        return this.note('warn', 'damage found and repaired', { ...damage });
      case 'prepare': {
        const { op, id, file, offset } = damage;
        this.prepares.set(op, id);
        this.count(1, 0);
        this.note('warn', 'found a damaged prepare; requesting it from peers', { op, file, offset });
        return post({ type: 'damage-found', op: toOp(op), id });
      }
      case 'checkpoint':
        // Ignore a checkpoint that was replaced and removed while the scrub was reading it.
        if (!this.checkpoints().some(({ checksum }) => checksum === damage.ref.checksum)) return;
        // Not counted here: `sawCheckpoints` counts it, whichever reader found the damage.
        this.note('warn', 'a damaged part of a checkpoint was found', { file: damage.file, part: damage.part });
        return post({ type: 'checkpoint-damaged', ref: damage.ref });
      case 'segment':
        this.segmentLost(damage.name);
        return post({ type: 'segments-damaged', ref: damage.ref, root: damage.root });
      default:
        return unreachable(damage);
    }
  }

  /** Call it when any reader has found a segment missing or damaged. */
  segmentLost(name: Checksum): void {
    const isNew = !this.segments.has(name);
    if (isNew && this.segments.size >= segmentsMax) return;
    if (this.segments.size === 0) this.note('warn', 'a segment of the state is missing or damaged', { segment: name });
    if (isNew) this.count(1, 0);
    this.segments.set(name, this.passes);
  }

  segmentsStored(names: readonly Checksum[]): void {
    const repaired = names.filter((name) => this.segments.delete(name)).length;
    this.count(0, repaired);
    if (repaired > 0 && this.segments.size === 0)
      this.note('info', 'the damaged segments were repaired or replaced', {});
  }

  /**
   * Stops tracking lost segments that a checkpoint has written again, or that a whole pass has not reported and so are
   * no longer needed.
   */
  private settleSegments(passEnded: boolean): void {
    const store = this.options.log()?.segments;
    const settled = [...this.segments].filter(([name, pass]) => store?.has(name) === true || pass < this.passes - 1);
    this.segmentsStored(settled.map(([name]) => name));
    if (passEnded) this.passes += 1;
  }

  /** Call it when a prepare has been written. */
  appended(op: number, id: Checksum): void {
    if (this.prepares.get(op) !== id) return;
    this.prepares.delete(op);
    this.count(0, 1);
    this.note('info', 'repaired a damaged prepare', { op });
  }

  /**
   * Updates the counters of found and repaired damage. `damaged` lists the checkpoints that the replica cannot read
   * now. A checkpoint that has left the set was repaired or replaced.
   */
  sawCheckpoints(damaged: ReadonlySet<string>): void {
    if (damaged === this.checkpointsDamaged) return;
    const before = this.checkpointsDamaged;
    this.checkpointsDamaged = damaged;
    const found = [...damaged].filter((checksum) => !before.has(checksum)).length;
    const repaired = [...before].filter((checksum) => !damaged.has(checksum)).length;
    this.count(found, repaired);
    if (found > 0) this.note('warn', 'a checkpoint is damaged', {});
    if (repaired > 0) this.note('info', 'a damaged checkpoint was repaired or replaced by a newer one', {});
  }

  private count(found: number, repaired: number): void {
    this.found += found;
    this.repaired += repaired;
    const { metrics } = this.options.host.ports;
    if (found > 0) metrics.count('damage_found_total', found);
    if (repaired > 0) metrics.count('damage_repaired_total', repaired);
  }

  private arm(readBytes: number): void {
    const bytesPerSecond = Math.max(
      this.hurriedPasses > 0 ? hurriedBytesPerSecond : bytesPerSecondMin,
      (this.options.log()?.usedBytes() ?? 0) / Math.max(1, this.seconds),
    );
    const delayMs = Math.min(pauseMaxMs, Math.max(pauseMinMs, Math.ceil((readBytes * 1000) / bytesPerSecond)));
    this.wait(delayMs);
  }

  private wait(delayMs: number): void {
    this.isWaiting = true;
    this.options.host.ports.timers.set('scrub', delayMs);
  }

  private note(level: 'debug' | 'info' | 'warn', message: string, fields: Record<string, unknown>): void {
    this.options.host.ports.journal.write(level, message, fields);
  }
}
