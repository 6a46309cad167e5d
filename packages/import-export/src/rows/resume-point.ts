import { randomUUID } from 'node:crypto';
import { ask, fail, type Reader, UsageFailure } from '@kimberlite/tooling';
import { progressFileOf, readProgress } from '../progress-file.ts';
import type { RowFlags } from './flags.ts';
import { changedSinceInterruption, type Stored } from './load-rows.ts';
import type { ImportPlan } from './plan-import.ts';
import type { Target } from './target.ts';

/** The content of a progress file. */
export interface ResumePoint extends Stored {
  readonly tenantId: number;
  readonly table: string;
  /**
   * The position of the table's CreateTable, which distinguishes it from a dropped table of the same name. Absent until
   * the table exists.
   */
  readonly created?: number;
  /**
   * For an import that uses row numbers as keys: the first row's key, and the number of rows in the file. A resumed
   * import needs both to give each row the same key again.
   */
  readonly firstKey: number;
  readonly total: number;
  /**
   * The seed from which the import derives generated uuid keys, if it needs any. A resumed import thus gives each row
   * the same uuid again.
   */
  readonly seed?: string;
}

/**
 * Refuses to add rows with generated uuid keys to a table that has rows, unless --append is given. Such rows cannot be
 * told from those of an earlier import.
 */
function checkUuidKey({ table, schema }: Target, [key]: readonly string[], { append, resume }: RowFlags): void {
  if (key === undefined || (schema?.rows ?? 0) === 0) return;
  if (resume === true) {
    throw new UsageFailure(
      `Rows without "${key}" can resume only from a progress file, and there is none for this input.`,
    );
  }
  if (append === true) return;
  throw fail(
    'KeyMissing',
    `The file leaves "${key}" to be generated, and table "${table}" already has rows, so repeated rows could not be recognized.`,
    'Pass --append to add the rows with new keys.',
  );
}

async function firstKeyOf(reader: Reader, target: Target, key: string | null, flags: RowFlags): Promise<number> {
  const { tenantId, table, schema } = target;
  if (key === null || schema === null) return 1;
  // Start after `lastId`, so that a generated id column does not reuse the ids of deleted rows.
  const lastId = schema.columns.find(({ name }) => name === key)?.lastId ?? 0;
  if (schema.rows === 0) return lastId + 1;
  const keyAt = async (direction: 'asc' | 'desc'): Promise<number> => {
    const orderBy = [{ column: key, direction }];
    const { rows } = await ask(reader, { tenantId, table, select: [key], orderBy, limit: 1 });
    return Number(rows[0]?.[key] ?? 0);
  };
  if (flags.append !== true) {
    if (flags.resume === true) return lastId === 0 ? 1 : keyAt('asc');
    throw fail(
      'KeyMissing',
      `The file has no column "${key}", and table "${table}" already has rows, so repeated rows could not be recognized.`,
      'Pass --append to add all rows with new numbers, or --resume to finish an interrupted import.',
    );
  }
  const next = Math.max(await keyAt('desc'), lastId) + 1;
  if (next <= 2 ** 52) return next;
  throw fail(
    'KeyMissing',
    `The keys of table "${table}" are too high to continue.`,
    `Add a column "${key}" to the file.`,
  );
}

/**
 * Decides where an import starts. Without a progress file, as with stdin, --resume starts at the first row and accepts
 * each row that is already stored with the same values.
 */
export async function resumePoint(
  reader: Reader,
  { path, target, plan, flags }: { path: string | null; target: Target; plan: ImportPlan; flags: RowFlags },
): Promise<ResumePoint> {
  const { tenantId, table, schema } = target;
  const noted = path === null ? null : (readProgress(path, 'rows') as ResumePoint | null);
  // Saved progress does not apply to another table, or to one that was dropped since.
  const applies =
    noted?.tenantId === tenantId && noted.table === table && schema !== null && noted.created === schema.created;
  const makesKeys = plan.numberedKey !== null || plan.uuidKeys.length > 0;
  const seed = plan.uuidKeys.length === 0 ? {} : { seed: randomUUID() };
  if (applies && flags.resume === true) {
    if (makesKeys && noted.total !== plan.rows) throw changedSinceInterruption();
    return { ...seed, ...noted };
  }
  if (makesKeys && applies) {
    const fix = `Finish it with --resume. To add every row again, remove ${progressFileOf(path ?? '')} and pass --append.`;
    throw fail('ImportUnfinished', 'An earlier import of this file was interrupted.', fix);
  }
  if (plan.numberedKey !== null && flags.append === true && flags.resume === true && (schema?.rows ?? 0) > 0) {
    throw new UsageFailure('--append can resume only from a progress file, and there is none for this input.');
  }
  checkUuidKey(target, plan.uuidKeys, flags);
  const firstKey = await firstKeyOf(reader, target, plan.numberedKey, flags);
  return { tenantId, table, firstKey, total: plan.rows, records: 0, checksum: 0, ...seed };
}
