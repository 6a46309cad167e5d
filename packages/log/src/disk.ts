import type { Result } from '@kimberlite/base';

/**
 * The log's interface to a directory of files. Every call completes exactly once, after it has returned. Concurrent
 * calls may complete in any order. A write is durable after a successful `sync` that started after the write completed.
 * Creates, renames and removals are durable after `syncDirectory`.
 */
export interface Disk {
  readonly list: (done: Completion<readonly string[]>) => void;
  /** Creates a zero-filled, non-sparse file without syncing it. The size may be 0. Fails with `exists` if it exists. */
  readonly create: (file: string, sizeBytes: number, done: Completion<void>) => void;
  /** Size in bytes. */
  readonly size: (file: string, done: Completion<number>) => void;
  /**
   * Exactly `lengthBytes`, or the error `short`. The bytes belong to the caller. The disk may put them in `spare`,
   * which must fit them.
   */
  readonly read: (
    file: string,
    offset: number,
    lengthBytes: number,
    done: Completion<Uint8Array>,
    spare?: Uint8Array,
  ) => void;
  /**
   * A synchronous `read`, which sees all completed writes. If a disk lacks this method, the log keeps all segments in
   * memory.
   */
  readonly readNow?: (file: string, offset: number, into: Uint8Array) => Result<void, DiskError>;
  /** Writes within the file's size. The caller must not modify `bytes` until completion. */
  readonly write: (file: string, offset: number, bytes: Uint8Array, done: Completion<void>) => void;
  /**
   * Like `write`, but extends the file; one append per file at a time. Until a sync covers it, a crash may leave a
   * shorter file. A failed append may have written some bytes.
   */
  readonly append: (file: string, bytes: Uint8Array, done: Completion<void>) => void;
  /**
   * Like `write`, but these bytes are durable on completion; other writes may not be. Uses one system call where
   * possible. A failure is fatal, as for `sync`.
   */
  readonly writeDurable: (file: string, offset: number, bytes: Uint8Array, done: Completion<void>) => void;
  /** Makes completed writes durable. A failure leaves the contents unknown, so the caller must stop. */
  readonly sync: (file: string, done: Completion<void>) => void;
  readonly syncDirectory: (done: Completion<void>) => void;
  readonly rename: (from: string, to: string, done: Completion<void>) => void;
  readonly remove: (file: string, done: Completion<void>) => void;
  /** Free disk space in bytes. File system quotas may allow less. */
  readonly free: (done: Completion<number>) => void;
}

export interface DiskError {
  readonly code: 'missing' | 'exists' | 'short' | 'no-space' | 'read-only' | 'io';
  readonly file: string;
  readonly message: string;
}

export type Completion<T> = (result: Result<T, DiskError>) => void;
