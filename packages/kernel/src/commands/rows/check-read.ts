import { err, ok, type Result } from '@kimberlite/base';
import type { CommandResult, KernelError, Query, QueryAnswer, Read } from '@kimberlite/language';
import { bulkWork, rowsExaminedMax } from '@kimberlite/language';
import { type PackedFields, type Plain, type PlainRecord, type RowView, scratch } from '@kimberlite/language/packed';
import { answerDigest, digestOf, scratchDigest } from '@kimberlite/language/queries';
import type { Draft } from '../../draft/draft.ts';
import { spend, workProblem } from '../../draft/write-limits.ts';
import { Effort } from '../../query/plan/effort.ts';
import { queryPresent } from '../../query/query.ts';
import { conflict } from '../../rejections/reject-call.ts';
import { spendOnSearch } from './apply-bulk.ts';
import { checkedKey } from './apply-row.ts';

// A transaction lists the reads that it was based on, and they are repeated when it is applied. If each gives the same
// result, the transaction is as if it had run entirely at this position, whatever was written in between. This also
// detects rows that have entered a query's range, and needs no history.

/** Reading a row up to this size is not charged as work, because hashing it costs no more than finding it. */
const smallRowBytes = 1_024;

export const isSmallRow = (row: RowView): boolean => row.to - row.cellsAt <= smallRowBytes;

/** Counts the work of reading a row, or returns why the command or its op has none left. */
export function rowReadProblem(draft: Draft, row: RowView | undefined): KernelError | undefined {
  if (row === undefined || isSmallRow(row)) return undefined;
  const problem = workProblem(draft, 'small');
  if (problem === undefined) spend(draft, Math.ceil((row.to - row.cellsAt) * bulkWork.byte));
  return problem;
}

/**
 * The digest of a row's values. It leaves out the version, which the primary cannot know for a row that is not
 * committed yet.
 */
export function rowDigest(draft: Draft, row: RowView | undefined): Result<number, KernelError> {
  if (row === undefined) return ok(0);
  const problem = rowReadProblem(draft, row);
  if (problem !== undefined) return err(problem);
  scratch.reset().range(row.memory.data, row.cellsAt, row.to);
  return ok(scratchDigest());
}

export const writeDigest = (result: CommandResult | null | undefined): number => digestOf((result ?? null) as Plain);

export interface DigestedAnswer {
  readonly answer: QueryAnswer;
  readonly digest: number;
}

/** The size of a value in packed form, if its text is ASCII. */
function packedBytesMin(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return 5 + value.length;
  if (value === null || typeof value === 'boolean') return 1;
  if (typeof value !== 'object') return 9;
  let bytes = 5;
  if (Array.isArray(value)) for (const item of value) bytes += packedBytesMin(item);
  else for (const name in value) bytes += 4 + name.length + packedBytesMin((value as PlainRecord)[name]);
  return bytes;
}

/** Runs a query within the limits of the command and its op. Without `isDigested`, the digest is 0. */
export function digestedQuery(draft: Draft, query: Query, isDigested = true): Result<DigestedAnswer, KernelError> {
  const problem = workProblem(draft, 'small');
  if (problem !== undefined) return err(problem);
  const effort = new Effort(true);
  const answered = queryPresent(effort, draft, query);
  spendOnSearch(draft, Math.min(effort.examined, rowsExaminedMax), effort.work);
  spend(draft, bulkWork.command);
  if (!answered.ok) return answered;
  const digest = isDigested ? answerDigest(answered.value) : 0;
  const bytes = isDigested ? scratch.length : packedBytesMin([answered.value.rows, false]);
  spend(draft, Math.ceil(bytes * bulkWork.decodedByte));
  return ok({ answer: answered.value, digest });
}

/** Whether the query failed on a limit. Such a failure does not show whether its result has changed. */
const isLimit = ({ code }: KernelError): boolean =>
  code === 'QueryTooExpensive' || code === 'QuotaExceeded' || code === 'StateTransitionFailed';

/** Why the read no longer holds. `written` is the result of the transaction's latest write. */
export function readProblem(
  draft: Draft,
  tenantId: number,
  read: Read<PackedFields>,
  written: CommandResult | null | undefined,
): KernelError | undefined {
  const { table: name, key: fields, query, version, digest } = read;
  if (query !== undefined) {
    const found = digestedQuery(draft, query);
    if (!found.ok && isLimit(found.error)) return found.error;
    return found.ok && found.value.digest === digest ? undefined : conflict(tenantId, query.table);
  }
  if (name === undefined || fields === undefined) {
    return writeDigest(written) === digest ? undefined : conflict(tenantId, null);
  }
  const table = draft.table(tenantId, name);
  if (table === undefined) return draft.missingTable(tenantId, name);
  const key = checkedKey(table, fields, draft.version);
  if (typeof key !== 'string') return key;
  const row = table.rows.get(key);
  if (version !== undefined) return (row?.version ?? 0) === version ? undefined : conflict(tenantId, name);
  const found = rowDigest(draft, row);
  if (!found.ok) return found.error;
  return found.value === digest ? undefined : conflict(tenantId, name);
}
