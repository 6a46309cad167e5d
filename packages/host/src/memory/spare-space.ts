import type { Disk, Log } from '@kimberlite/log';
import type { Replica } from '@kimberlite/vsr';
import { mebibyte } from './meter.ts';

/** The space left for deletes, which are logged and checkpointed before they free any: a share of the disk, up to a limit. */
const margin = { share: 1 / 4, bytesMax: 1024 * mebibyte } as const;
/** How often an idle replica with enough space reads it. */
const idleIntervalUs = 5_000_000;

const copies = <State>({ group }: Replica<State>): number => (group.voters.length === 1 ? 2 : 1);

/** A high estimate of the changes that no checkpoint has stored yet. A sole voter stores them twice. */
export const unstoredBytes = <State>(replica: Replica<State>): number =>
  (replica.segments.appliedBytes - replica.segments.adoptedBytes) * copies(replica);

export interface SpareSpaceOptions {
  readonly disk: Pick<Disk, 'free'>;
  readonly log: () => Pick<Log, 'usedBytes' | 'reservedBytes'> | undefined;
}

/** Tracks the part of this replica's free disk space that new data may take. */
export class SpareSpace {
  /** Both are undefined while the file system does not report its free space. */
  freeBytes: number | undefined;
  bytes: number | undefined;
  /** The spare space below which a disk of this size is about to run out. */
  lowBytes = 0;
  private readonly options: SpareSpaceOptions;
  private isReading = false;
  private last = { applied: -1, atUs: 0 };

  constructor(options: SpareSpaceOptions) {
    this.options = options;
  }

  get isLow(): boolean {
    return this.bytes !== undefined && this.bytes <= this.lowBytes;
  }

  refresh<State>(replica: Replica<State>): void {
    const { applied, now: nowUs } = replica;
    const log = this.options.log();
    const isCurrent = applied === this.last.applied && nowUs - this.last.atUs < idleIntervalUs && !this.isLow;
    if (log === undefined || this.isReading || isCurrent) return;
    this.isReading = true;
    this.last = { applied, atUs: nowUs };
    this.options.disk.free((free) => {
      this.isReading = false;
      // The disk reports an unknown size as the largest one.
      this.freeBytes = free.ok && free.value < Number.MAX_SAFE_INTEGER ? free.value : undefined;
      this.bytes = undefined;
      if (this.freeBytes === undefined) return;
      const marginBytes = Math.min(margin.bytesMax, margin.share * (this.freeBytes + log.usedBytes()));
      this.lowBytes = marginBytes / 2;
      const changedBytes = unstoredBytes(replica);
      // Storing the changes raises the log's reserve. Repeated writes to one row count each time, so the state's size is a limit.
      const stateBytes = (replica.machine.sizeBytes?.(replica.state) ?? changedBytes) * copies(replica);
      const reservedBytes = log.reservedBytes(Math.min(changedBytes, stateBytes));
      this.bytes = Math.max(0, Math.floor(this.freeBytes - reservedBytes - changedBytes - marginBytes));
    });
  }
}
