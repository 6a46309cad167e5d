import { assert } from '@kimberlite/base';
import { inTurn } from '../completion.ts';
import type { Disk, DiskError } from '../disk.ts';
import { withDisk } from '../format-log.ts';
import { type LogIdentity, superblockFile, unfinishedName } from '../format/layout.ts';
import type { LogError } from '../log-error.ts';
import {
  isStale,
  readSuperblockCopies,
  rewriteStaleCopies,
  type Superblock,
  superblockBytes,
  type Trim,
  writeSuperblock,
} from '../format/superblock.ts';

/** The fields that a write changes. The others keep their values. */
type Change = Partial<Pick<Superblock, 'payload' | 'trim' | 'packs'>>;

export interface SuperblockWritesOptions {
  readonly disk: Disk;
  readonly identity: LogIdentity;
  readonly superblock: Superblock;
  readonly onFailure: (error: DiskError) => void;
}

/**
 * Serializes the superblock writes of the replica and the log, because two at once could leave no intact copy. Waiting
 * changes share the next write.
 */
export class SuperblockWrites {
  private readonly options: SuperblockWritesOptions;
  private current: Superblock;
  private waiting: { readonly change: Change; readonly done: () => void }[] = [];
  private mending: ((copies: number) => void)[] = [];
  private busy = false;
  private stopped = false;
  private onIdle: (() => void) | null = null;

  constructor(options: SuperblockWritesOptions) {
    this.options = options;
    this.current = options.superblock;
  }

  get trim(): Trim {
    return this.current.trim;
  }

  get packs(): Superblock['packs'] {
    return this.current.packs;
  }

  write(change: Change, done: () => void): void {
    this.waiting.push({ change, done });
    this.pump();
  }

  /** Reads all copies and rewrites those that differ from the last write. Completes with their number. */
  mend(done: (copies: number) => void): void {
    this.mending.push(done);
    this.pump();
  }

  /** After this, no callback runs. */
  stop(): void {
    this.stopped = true;
  }

  whenIdle(done: () => void): void {
    this.onIdle = done;
    this.pump();
  }

  private pump(): void {
    if (this.busy || this.stopped) return;
    const group = this.waiting;
    if (group.length > 0) return this.writeGroup(group);
    const mend = this.mending.shift();
    if (mend !== undefined) return this.mendNow(mend);
    const idle = this.onIdle;
    this.onIdle = null;
    idle?.();
  }

  private mendNow(done: (copies: number) => void): void {
    const { disk, identity, onFailure } = this.options;
    const failed = ({ cause, message }: LogError): void =>
      onFailure(cause ?? { code: 'io', file: superblockFile, message });
    this.busy = true;
    readSuperblockCopies(disk, identity.hasher, (copies) => {
      if (this.stopped) return;
      if (!copies.ok) return failed(copies.error);
      const bad = copies.value.filter((copy) => isStale(copy, this.current)).length;
      rewriteStaleCopies(disk, identity.hasher, copies.value, this.current, (result) => {
        if (this.stopped) return;
        if (!result.ok) return failed(result.error);
        this.shorten(failed, (shortened) => {
          this.busy = false;
          done(bad + (shortened ? 1 : 0));
          this.pump();
        });
      });
    });
  }

  /** Replaces a file that has bytes after its last copy. Without space for the new one, the next scrub tries again. */
  private shorten(failed: (error: LogError) => void, done: (shortened: boolean) => void): void {
    const { disk, identity } = this.options;
    const file = unfinishedName(superblockFile);
    disk.size(superblockFile, (size) => {
      if (this.stopped) return;
      if (!size.ok || size.value <= superblockBytes) return done(false);
      inTurn<LogError>(
        [
          withDisk((next) => disk.create(file, superblockBytes, next)),
          (next) => writeSuperblock(disk, identity.hasher, this.current, next, file),
          withDisk((next) => disk.rename(file, superblockFile, next)),
        ],
        (result) => {
          if (this.stopped) return;
          if (result.ok)
            return withDisk((next) => disk.syncDirectory(next))((r) => (r.ok ? done(true) : failed(r.error)));
          if (result.error.cause?.code !== 'no-space') return failed(result.error);
          disk.remove(file, () => done(false));
        },
      );
    });
  }

  private writeGroup(group: readonly { readonly change: Change; readonly done: () => void }[]): void {
    const { disk, identity, onFailure } = this.options;
    this.waiting = [];
    let next: Superblock = { ...this.current, sequence: this.current.sequence + 1 };
    for (const { change } of group) next = { ...next, ...change };
    assert(next.trim.op >= this.trim.op && next.trim.segment >= this.trim.segment, 'the low end never moves back');
    this.busy = true;
    writeSuperblock(disk, identity.hasher, next, (result) => {
      if (this.stopped) return;
      if (!result.ok) {
        return onFailure(result.error.cause ?? { code: 'io', file: superblockFile, message: result.error.message });
      }
      this.current = next;
      this.busy = false;
      for (const { done } of group) done();
      this.pump();
    });
  }
}
