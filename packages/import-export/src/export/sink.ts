import { closeSync, existsSync, fsyncSync, ftruncateSync, openSync, rmSync, statSync, writeSync } from 'node:fs';
import { fail } from '@kimberlite/tooling';
import { progressFileOf, readProgress, removeProgress, writeProgress } from '../progress-file.ts';
import { Spool } from '../spool.ts';
import type { ExportedTable } from './schema-commands.ts';

/**
 * The byte range of the deferred commands in the spool, a temporary file, that have yet to be copied to the output. The
 * current table's commands start at offset `table`.
 */
export interface Held {
  readonly from: number;
  readonly table: number;
  readonly to: number;
}

export interface SpooledTimers {
  readonly bytes: number;
  readonly count: number;
  /** The number of started actions that were spooled along with the timers. */
  readonly actions?: number;
  /** Pending timers that the export could not include. */
  readonly leftOut: number;
}

/** How far an export has come. The file is complete up to `bytes`, and `tables[table]` continues at `cursor`. */
export interface ExportProgress {
  readonly tables: readonly ExportedTable[];
  readonly table: number;
  readonly cursor: string | null;
  readonly bytes: number;
  readonly rows: number;
  /** The position of the snapshot. Absent if the export reads none. */
  readonly at?: number;
  readonly isCsv?: boolean;
  /** The commands that set expiry times once the tenant's references exist. */
  readonly held?: Held;
  /** The timers, which end the file. Their lines are the spool's first `bytes`. */
  readonly timers?: SpooledTimers;
  /** Rows whose expiry time was left out, because CSV has no place for it. */
  readonly expiring?: number;
  /**
   * Whether to continue without the snapshot if it is lost. Heavy writes can push it out of the retained history, and
   * scripts written for earlier releases expect the export to finish anyway.
   */
  readonly mayLeaveSnapshot?: boolean;
  /** Positions of the first and the last page. They differ only without a snapshot. */
  readonly from: number;
  readonly to: number;
}

/** A stream that an export can write to, such as stdout. */
export interface Output {
  /** Takes text whose control characters are already escaped. */
  readonly write: (text: string) => void;
  /** Waits for a slow reader, so that unread text does not pile up in memory. */
  readonly drained: () => Promise<void>;
  /** Whether the reader has closed the stream, as `head` does. */
  readonly isClosed: () => boolean;
}

/** The destination of an export. */
export interface Sink extends Output {
  /** The progress of the export that is being resumed, if any. */
  readonly progress: ExportProgress | null;
  /** Appends text, and returns the length of the file so far, in bytes. */
  readonly write: (text: string) => number;
  /** Temporary storage for commands that are produced early but belong later in the output, such as timers. */
  readonly spool: Spool;
  /** Saves the point from which an interrupted export resumes. */
  readonly keep: (progress: ExportProgress) => void;
  readonly finish: () => void;
  readonly close: () => void;
}

/** An export to a stream cannot be resumed. */
export function streamSink(output: Output): Sink {
  const nothing = (): void => undefined;
  const write = (text: string): number => {
    output.write(text);
    return 0;
  };
  const spool = new Spool();
  return { ...output, progress: null, write, spool, keep: nothing, finish: nothing, close: () => spool.close() };
}

function checkLength(file: string, bytes: number): void {
  if ((statSync(file, { throwIfNoEntry: false })?.size ?? 0) >= bytes) return;
  const fix = 'Export to another file without --resume.';
  throw fail('NothingToResume', `${file} is shorter than when the export stopped.`, fix);
}

export function fileSink(file: string, resume: boolean): Sink {
  const left = existsSync(file) ? (readProgress(file, 'export') as ExportProgress | null) : null;
  const progress = resume ? left : null;
  if (resume && progress === null) {
    const fix = existsSync(file)
      ? 'To start a new export, omit --resume and choose another file.'
      : 'Omit --resume to start from the beginning.';
    throw fail('NothingToResume', `No interrupted export to ${file} was found.`, fix);
  }
  const spoolFile = `${progressFileOf(file)}.expiries`;
  if (progress !== null) {
    checkLength(file, progress.bytes);
    checkLength(spoolFile, progress.held?.to ?? 0);
  }
  if (!resume && existsSync(file)) {
    const fix = left === null ? 'Choose another file.' : 'Continue that export with --resume, or choose another file.';
    throw fail('FileExists', `${file} already exists.`, fix);
  }
  // The progress of an earlier file of this name must not be resumed.
  if (!resume) removeProgress(file);
  const handle = openSync(file, resume ? 'r+' : 'wx');
  const spool = new Spool(spoolFile);
  let bytes = progress?.bytes ?? 0;
  let isWorthKeeping = resume;
  // Drop the rest of a partly written page.
  ftruncateSync(handle, bytes);
  return {
    progress,
    write: (lines) => {
      const text = Buffer.from(lines);
      for (let done = 0; done < text.length;) done += writeSync(handle, text, done, text.length - done, bytes + done);
      bytes += text.length;
      return bytes;
    },
    spool,
    keep: (now) => {
      fsyncSync(handle);
      spool.sync();
      writeProgress(file, now);
      isWorthKeeping = true;
    },
    drained: async () => undefined,
    isClosed: () => false,
    finish: () => {
      removeProgress(file);
      spool.close();
      rmSync(spoolFile, { force: true });
      isWorthKeeping = true;
    },
    close: () => {
      closeSync(handle);
      spool.close();
      // Remove an unfinished export that has no progress file. It cannot be resumed, and would block the next attempt.
      if (!isWorthKeeping) for (const each of [file, spoolFile]) rmSync(each, { force: true });
    },
  };
}
