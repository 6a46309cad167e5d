import { readFileSync, rmSync } from 'node:fs';
import { fail, writeAtomically } from '@kimberlite/tooling';

// An export or import saves its progress beside its file, so that it can resume after an interruption.

export const progressFileOf = (file: string): string => `${file}.progress`;

/**
 * The field that identifies the progress file of each kind of work. All kinds use the same file name, so this keeps an
 * import, for example, from resuming from an export's progress.
 */
const counted = { export: 'bytes', import: 'lines', rows: 'records' } as const;

/** The saved progress of this kind of work, or null if there is none. Throws if the file is not a JSON object. */
export function readProgress(file: string, of: keyof typeof counted): Readonly<Record<string, unknown>> | null {
  const path = progressFileOf(file);
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch {
    return null;
  }
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === 'object' && value !== null) return counted[of] in value ? { ...value } : null;
  } catch {
    // Reported below.
  }
  throw fail('ProgressUnreadable', `${path} is not a valid progress file.`, 'Remove it to start from the beginning.');
}

/** Atomic, even if the process is killed. */
export function writeProgress(file: string, progress: object): void {
  writeAtomically(progressFileOf(file), JSON.stringify(progress), { sync: 'none' });
}

export const removeProgress = (file: string): void => rmSync(progressFileOf(file), { force: true });

/**
 * Writes an import's progress if possible. A read-only directory, as on a disk of backups, must not prevent an import.
 */
export function noteProgress(file: string, progress: object): boolean {
  try {
    writeProgress(file, progress);
    return true;
  } catch {
    return false;
  }
}

/** Throws if the file is an interrupted export. `name` is the file as the user typed it, for the error message. */
export function refuseUnfinishedExport(file: string, name: string): void {
  if (readProgress(file, 'export') === null) return;
  const fix = `Finish it with: kimberlite export --out ${name} --resume. To import the partial export, remove ${progressFileOf(name)}`;
  throw fail('ExportUnfinished', `${file} is an export that was interrupted: rows are missing.`, fix);
}
