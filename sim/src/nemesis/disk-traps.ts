import type { DiskError } from '@kimberlite/log';
import type { DiskWatcher, SimDisk, WriteFate } from '../environment/disk.ts';
import { type FileTarget, isOfTarget } from './kinds.ts';

/** The smallest file that a log creates. A headers file may be smaller, but is created along with a segment. */
const smallestFileBytes = 4096;

/** A disk call that a fault waits for. Each trap triggers once. */
export type DiskTrap =
  | { readonly on: 'write' | 'sync'; readonly target: FileTarget; readonly trigger: () => void }
  /** A write or the removal of a pack. */
  | { readonly on: 'pack'; readonly call: 'write' | 'remove'; readonly trigger: () => void }
  /** A directory sync with unsynced changes. */
  | { readonly on: 'names'; readonly trigger: () => void }
  /** A write to lose or misdirect. `fate` decides for each write, and the trap stays set while it returns `kept`. */
  | {
      readonly on: 'fate';
      readonly target: FileTarget;
      readonly fate: () => WriteFate;
      readonly trigger: () => void;
    }
  /** A call that fails. */
  | {
      readonly on: 'failure';
      readonly call: 'read' | 'sync' | 'write' | 'create' | 'append';
      readonly trigger: () => void;
    };

/** The faults of one disk that wait for a matching call. */
export class DiskTraps implements DiskWatcher {
  mayFailToRead: DiskWatcher['mayFailToRead'] = () => true;
  private traps: DiskTrap[] = [];

  constructor(storage: SimDisk) {
    storage.watcher = this;
  }

  /** Sets a trap. Returns a function that removes it. */
  set(trap: DiskTrap): () => void {
    this.traps.push(trap);
    return () => {
      this.traps = this.traps.filter((other) => other !== trap);
    };
  }

  /** Whether a trap is already waiting to lose or misdirect a write to this kind of file. */
  hasFateFor(target: FileTarget): boolean {
    return this.traps.some((trap) => trap.on === 'fate' && trap.target === target);
  }

  /** The number of traps that will crash the machine. Too many would leave a single node no time to serve clients. */
  get outagesAhead(): number {
    return this.traps.filter(({ on }) => on === 'write' || on === 'sync' || on === 'names' || on === 'pack').length;
  }

  clear(): void {
    this.traps = [];
  }

  private take(fits: (trap: DiskTrap) => boolean): DiskTrap | null {
    const at = this.traps.findIndex(fits);
    if (at < 0) return null;
    const [trap] = this.traps.splice(at, 1);
    trap?.trigger();
    return trap ?? null;
  }

  write(file: string): WriteFate {
    if (this.traps.length === 0) return 'kept';
    this.take((trap) => trap.on === 'write' && isOfTarget(file, trap.target));
    this.touch(file, 'write');
    let fate: WriteFate = 'kept';
    this.take((trap) => {
      if (trap.on !== 'fate' || !isOfTarget(file, trap.target)) return false;
      fate = trap.fate();
      return fate !== 'kept';
    });
    return fate;
  }

  sync(file: string): void {
    if (this.traps.length > 0) this.take((trap) => trap.on === 'sync' && isOfTarget(file, trap.target));
  }

  remove(file: string): void {
    this.touch(file, 'remove');
  }

  private touch(file: string, call: 'write' | 'remove'): void {
    if (file.endsWith('.pack')) this.take((trap) => trap.on === 'pack' && trap.call === call);
  }

  syncDirectory(changes: number): void {
    if (this.traps.length > 0 && changes > 0) this.take((trap) => trap.on === 'names');
  }

  /** A log does not try to create a file when too little space is reported, so count that as a failed `create`. */
  told(freeBytes: number): void {
    if (freeBytes < smallestFileBytes) this.failed('create', 'no-space');
  }

  failed(call: string, error: DiskError['code']): void {
    // An I/O error in an append counts as a failed write. Running out of space does not.
    const isWrite = call === 'append' && error !== 'no-space';
    const kind = call === 'syncDirectory' ? 'sync' : isWrite ? 'write' : call;
    if (this.traps.length > 0) this.take((trap) => trap.on === 'failure' && trap.call === kind);
  }
}
