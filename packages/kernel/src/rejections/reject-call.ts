import { isWellFormed } from '@kimberlite/base';
import type { CallFailureKind, FieldError, KernelError } from '@kimberlite/language';
import { defineRejection } from '@kimberlite/language/commands';

// Rejections of transactions that read, and of calls to functions. They need protocol version 3.

export const conflict = defineRejection('conflict', (tenantId: number, table: string | null) => ({
  code: 'Conflict',
  message: `what the transaction read${table === null ? '' : ` from "${table}"`} has changed since; run it again`,
  retryable: true,
  tenantId,
  table,
}));

export const callNotRun = defineRejection('callNotRun', () => ({
  code: 'QuotaExceeded',
  message: 'the calls before this one reached the shared limit on time or size, so it was not run; send it again',
  retryable: true,
  scope: 'batch',
}));

/** Needs protocol version 4. */
export const diskFull = defineRejection('diskFull', () => ({
  code: 'DiskFull',
  message: 'the call would add data, but the disks are nearly full; delete rows, drop tables or enlarge the volumes',
  retryable: true,
  scope: 'disk',
}));

/**
 * Rejects a call that would add data while the heap is full. Returns undefined unless the logged `result` is
 * `heap USED NEEDED LIMIT`, in bytes. Needs protocol version 6.
 *
 * Clients get the same error when a node refuses a request before logging it. The type `KernelError` does not list its
 * `scope`, because a new member would break exhaustive switches in existing programs. The error is retryable, so it is
 * never stored.
 */
export function heapFull(result: string): KernelError | undefined {
  const counts = /^heap (\d{1,15}) (\d{1,15}) (\d{1,15})$/.exec(result);
  if (counts === null) return undefined;
  const [usedBytes, neededBytes, limitBytes] = counts.slice(1).map(Number);
  return {
    code: 'QuotaExceeded',
    message:
      "the call would add data, but a node's heap is full; drop tables, lower cacheBytes or restart the nodes with a larger --max-old-space-size",
    retryable: true,
    scope: 'heap' as string,
    usedBytes,
    neededBytes,
    limitBytes,
  } as KernelError;
}

type Ended = Exclude<CallFailureKind, 'Conflict' | 'NotRun' | 'DiskFull' | 'InvalidInput'>;

/**
 * The rejection of a call whose function failed or refused it. `text` comes from the log, so it is equal on all
 * replicas and safe to store.
 */
const callEnded = defineRejection('callEnded', (tenantId: number, code: Ended, text: string): KernelError => {
  if (code === 'InvalidCommand') return { code, message: text, retryable: false, path: 'input' };
  if (code !== 'FunctionRejected') return { code, message: text, retryable: false, tenantId };
  return { code, message: 'the function rejected the call', retryable: false, tenantId, json: text };
});

/** The most fields that an input error lists, and the most UTF-16 units in each field's path and message. */
export const inputFieldsMax = { count: 100, textLength: 300 } as const;
/**
 * The most characters of an input error's JSON that are parsed, to bound the time. It is several times the length of an
 * error within `inputFieldsMax`.
 */
const problemLengthMax = 262_144;

const textOf = (value: unknown): string => (typeof value === 'string' && isWellFormed(value) ? value : '');

/** Parses the description of an invalid input. It trusts nothing, because a client's transaction can hold any text. */
function readInputProblem(json: string): { readonly message: string; readonly fields: readonly FieldError[] } {
  try {
    const problem = JSON.parse(json.slice(0, problemLengthMax)) as { message: unknown; fields: FieldError[] };
    const fields = problem.fields
      .slice(0, inputFieldsMax.count)
      .map(({ path, code, message }) => ({ path: textOf(path), code: textOf(code), message: textOf(message) }));
    return { message: textOf(problem.message), fields };
  } catch {
    return { message: 'input: does not match the schema', fields: [] };
  }
}

/** Needs protocol version 4. */
const inputRefused = defineRejection('inputRefused', (json: string): KernelError => {
  const { message, fields } = readInputProblem(json);
  return { code: 'InvalidCommand', message, retryable: false, path: 'input', fields };
});

/** The rejection of a call that ended without a result. */
export function callFailure(tenantId: number, kind: CallFailureKind, text: string): KernelError {
  if (kind === 'NotRun') return callNotRun();
  if (kind === 'DiskFull') return diskFull();
  if (kind === 'InvalidInput') return inputRefused(text);
  return kind === 'Conflict' ? conflict(tenantId, null) : callEnded(tenantId, kind, text);
}
