import type { CheckpointRef, Checksum } from '@kimberlite/base';
import type { CheckpointFiles } from '../checkpoint/checkpoint-files.ts';
import type { CheckpointPacks } from '../checkpoint/checkpoint-packs.ts';
import type { MarkPort } from '../coverage.ts';
import type { Disk, DiskError } from '../disk.ts';
import type { FileAllocator } from '../write/file-allocator.ts';
import type { GroupCommit } from '../write/group-commit.ts';
import type { Geometry, LogIdentity } from '../format/layout.ts';
import type { LocationIndex } from '../location-index.ts';
import type { LostPrepares } from '../recovery/lost-prepares.ts';
import type { ScrubPosition } from './scrub-position.ts';
import type { SuperblockWrites } from '../write/superblock-writes.ts';

/** Damage found by the scrubber. `mended` means that the log repaired it from local data. */
export type Found =
  | { readonly kind: 'superblock'; readonly copies: number; readonly mended: true }
  | {
      readonly kind: 'file-header' | 'checkpoint-header' | 'missing-file' | 'pack';
      readonly file: string;
      readonly mended: true;
    }
  | { readonly kind: 'header-record'; readonly file: string; readonly op: number; readonly mended: true }
  /** Bytes that should have been zero. */
  | { readonly kind: 'padding' | 'stray-bytes'; readonly file: string; readonly offset: number; readonly mended: true }
  /** A damaged prepare. It cannot be read until the replica appends it again. */
  | {
      readonly kind: 'prepare';
      readonly file: string;
      readonly offset: number;
      readonly op: number;
      readonly id: Checksum;
      readonly mended: false;
    }
  /**
   * A segment of which no pack has an intact copy. A scrub step lists only some such segments;
   * `SegmentReader.walk(root)` finds them all.
   */
  | {
      readonly kind: 'segment';
      readonly name: Checksum;
      readonly root: Checksum;
      readonly ref: CheckpointRef;
      readonly mended: false;
    }
  /** For a damaged manifest, `part` is one more than the last part. */
  | {
      readonly kind: 'checkpoint';
      readonly file: string;
      readonly ref: CheckpointRef;
      readonly part: number;
      readonly mended: false;
    };

export interface ScrubStep {
  readonly readBytes: number;
  readonly found: readonly Found[];
  /** Whether this step completed a pass over all files. */
  readonly passEnded: boolean;
  /** The start of the log. Damaged prepares below it need no repair any more. */
  readonly lowestOp: number;
  /** Where the pass continues. Null if a restart should begin a new one. */
  readonly position: ScrubPosition | null;
}

export interface ScrubberOptions extends MarkPort {
  readonly disk: Disk;
  readonly identity: LogIdentity;
  readonly geometry: Geometry;
  readonly index: LocationIndex;
  readonly files: FileAllocator;
  readonly commit: GroupCommit;
  readonly checkpoints: CheckpointFiles;
  readonly packed: CheckpointPacks;
  readonly superblock: SuperblockWrites;
  readonly lost: LostPrepares;
  readonly onFailure: (error: DiskError) => void;
}

/** The context shared by the checks of each kind of file. */
export interface Scrub extends ScrubberOptions {
  /** After a fatal error nothing more is written or completed. */
  readonly isStopped: () => boolean;
  /** See `Log.scrub`. */
  readonly unusedAbove: () => number;
}

export type Repaired = (found: readonly Found[]) => void;

/** Overwrites bytes durably. It is not an error if the file was trimmed meanwhile. */
export function overwrite(scrub: Scrub, file: string, offset: number, bytes: Uint8Array, done: () => void): void {
  scrub.disk.writeDurable(file, offset, bytes, (written) => {
    if (scrub.isStopped()) return;
    if (written.ok || written.error.code === 'missing' || written.error.code === 'short') return done();
    scrub.onFailure(written.error);
  });
}
