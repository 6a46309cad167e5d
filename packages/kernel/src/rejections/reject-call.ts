import type { CallFailureKind } from '../command.ts';
import type { KernelError } from '../error.ts';
import { defineRejection } from './stored-rejection.ts';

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

type Ended = Exclude<CallFailureKind, 'Conflict' | 'NotRun' | 'DiskFull'>;

/** `text` comes from the log, so it is equal on all replicas. */
const callEnded = defineRejection('callEnded', (tenantId: number, code: Ended, text: string): KernelError => {
  if (code === 'InvalidCommand') return { code, message: text, retryable: false, path: 'input' };
  if (code !== 'FunctionRejected') return { code, message: text, retryable: false, tenantId };
  return { code, message: 'the function rejected the call', retryable: false, tenantId, json: text };
});

/** The rejection of a call that ended without a result. */
export function callFailure(tenantId: number, kind: CallFailureKind, text: string): KernelError {
  if (kind === 'NotRun') return callNotRun();
  if (kind === 'DiskFull') return diskFull();
  return kind === 'Conflict' ? conflict(tenantId, null) : callEnded(tenantId, kind, text);
}
