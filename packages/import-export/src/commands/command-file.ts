import { createReadStream } from 'node:fs';
import type { Derived } from '@kimberlite/client';
import { fail, UsageFailure } from '@kimberlite/tooling';
import { refusingBinary } from '../files/binary-formats.ts';
import { existingFile, type ImportFile } from '../files/input.ts';
import { readLines } from '../files/text.ts';
import { asUtf8 } from '../files/transcode.ts';
import { noteProgress, readProgress, refuseUnfinishedExport, removeProgress } from '../progress-file.ts';
import { type CommandLine, commandLines } from './command-lines.ts';

/** How far an import has come, as its progress file stores it. */
export interface CommandProgress {
  /** The number of leading lines that are applied. */
  readonly lines: number;
  /** Tenants whose CreateTenant was skipped because they already existed. */
  readonly tenantsThere: readonly unknown[];
  /** Indexes and projections that may still be building. */
  readonly building: readonly Derived[];
  /**
   * Hashes of applied commands beyond the first `lines` lines, which a resumed import must skip. They were in flight
   * when the import stopped, or belong to a partly applied array.
   */
  readonly ahead: readonly string[];
  /** For each table that the file has defined so far, by tenant and name, whether it existed before the import. */
  readonly tables: Readonly<Record<string, boolean>>;
  /** Tenants whose timers and actions the import has paused, and may not have released yet. */
  readonly paused?: readonly number[];
}

/** A file of commands, with its progress file. */
export interface CommandFile {
  readonly lines: () => AsyncIterable<CommandLine>;
  readonly from: CommandProgress;
  /** Saves the progress. Returns false if it cannot, so that the import cannot be resumed. */
  readonly keep: (progress: CommandProgress) => boolean;
  readonly finish: () => void;
}

const beginning: CommandProgress = { lines: 0, tenantsThere: [], building: [], ahead: [], tables: {} };

export function openCommandFile(
  given: ImportFile,
  { resume, encoding }: { readonly resume?: boolean; readonly encoding?: string },
): CommandFile {
  const { name, stdin } = given;
  const linesOf = (input: AsyncIterable<Uint8Array | string>) =>
    commandLines(readLines(asUtf8(refusingBinary(input), encoding)));
  if (name === '-') {
    if (resume) throw new UsageFailure('--resume needs a file, because stdin cannot be read again.');
    return { lines: () => linesOf(stdin()), from: beginning, keep: () => false, finish: () => undefined };
  }
  const file = existingFile(given);
  refuseUnfinishedExport(file, name);
  const progress = resume ? readProgress(file, 'import') : null;
  if (resume && progress === null) {
    throw fail(
      'NothingToResume',
      `No interrupted import of ${file} was found.`,
      'Omit --resume to start from the beginning.',
    );
  }
  return {
    lines: () => linesOf(createReadStream(file)),
    from: { ...beginning, ...progress },
    keep: (now) => noteProgress(file, now),
    finish: () => removeProgress(file),
  };
}
