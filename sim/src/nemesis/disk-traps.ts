import type { DiskError } from '@kimberlite/log';
import type { DiskWatcher, SimDisk, WriteFate } from '../environment/disk.ts';
import { type FileTarget, isOfTarget } from './kinds.ts';

/** Of those that a log makes; its headers files may be smaller, but come with a segment. */
const smallestFileBytes = 4096;

/** What a trap waits for on one disk. Each springs once. */
export type DiskTrap =
  | { readonly on: 'write' | 'sync'; readonly target: FileTarget; readonly spring: () => void }
  /** A sync of the directory while names are not durable. */
  | { readonly on: 'names'; readonly spring: () => void }
  /** A write that is to be lost or to land elsewhere; `fate` says what becomes of one now. */
  | {
      readonly on: 'fate';
      readonly target: FileTarget;
      readonly fate: () => WriteFate;
      readonly spring: () => void;
    }
  /** A call that fails. */
  | {
      readonly on: 'failure';
      readonly call: 'read' | 'sync' | 'write' | 'create' | 'append';
      readonly spring: () => void;
    };

/** Faults of one disk that lie in wait for the call that they fit. */
export class DiskTraps implements DiskWatcher {
  mayFailToRead: DiskWatcher['mayFailToRead'] = () => true;
  private traps: DiskTrap[] = [];

  constructor(storage: SimDisk) {
    storage.watcher = this;
  }

  /** Takes the trap away again if it has not sprung. */
  set(trap: DiskTrap): () => void {
    this.traps.push(trap);
    return () => {
      this.traps = this.traps.filter((other) => other !== trap);
    };
  }

  /** A write of such a file is already to be lost or to go elsewhere. */
  hasFateFor(target: FileTarget): boolean {
    return this.traps.some((trap) => trap.on === 'fate' && trap.target === target);
  }

  /** Traps that take the machine down. Many would leave one that is alone no time for its clients. */
  get outagesAhead(): number {
    return this.traps.filter(({ on }) => on === 'write' || on === 'sync' || on === 'names').length;
  }

  clear(): void {
    this.traps = [];
  }

  private take(fits: (trap: DiskTrap) => boolean): DiskTrap | null {
    const at = this.traps.findIndex(fits);
    if (at < 0) return null;
    const [trap] = this.traps.splice(at, 1);
    trap?.spring();
    return trap ?? null;
  }

  write(file: string): WriteFate {
    if (this.traps.length === 0) return 'kept';
    this.take((trap) => trap.on === 'write' && isOfTarget(file, trap.target));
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

  syncDirectory(changes: number): void {
    if (this.traps.length > 0 && changes > 0) this.take((trap) => trap.on === 'names');
  }

  /** Whoever has no room for the smallest file of a log does not try to make one. */
  told(freeBytes: number): void {
    if (freeBytes < smallestFileBytes) this.failed('create', 'no-space');
  }

  failed(call: string, error: DiskError['code']): void {
    // A drive that fails makes no difference between them; a full one does.
    const isWrite = call === 'append' && error !== 'no-space';
    const kind = call === 'syncDirectory' ? 'sync' : isWrite ? 'write' : call;
    if (this.traps.length > 0) this.take((trap) => trap.on === 'failure' && trap.call === kind);
  }
}
