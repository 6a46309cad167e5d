import type { CommandInput } from '@kimberlite/language';

// The commands of one request may together return only 1 MiB of rows, and those of one op share a limit on work.
// Batching must not make calls fail that would each succeed, so a request holds no more of them than are likely to fit.
//
// For example, a request holds at most 32 updates that each return their row. An update that returns nothing reserves
// nothing.

/** Returned rows per request, which allows 32 KiB for each. */
const rowsPerRequest = 32;
/** The share of one returned row. */
export const rowShare = 1 / rowsPerRequest;
/** Written rows per request. Each may return a generated key. */
const keysPerRequest = 10_000;

/** The commands of a transaction. The list may be absent, because a transaction with a `result` needs none. */
const partsOf = ({ commands = [] }: Extract<CommandInput, { readonly type: 'Transaction' }>) => commands;

/**
 * The fraction of a request's limit on returned rows to reserve for a valid command. A command with a share of 1 or
 * more is sent alone.
 */
export function replyShare(command: CommandInput): number {
  if (command.type === 'Transaction') {
    return partsOf(command).reduce((share, part) => share + replyShare(part as CommandInput), 0);
  }
  const isReturning = 'returning' in command && command.returning !== undefined;
  if (command.type === 'InsertMany') return command.rows.length / (isReturning ? rowsPerRequest : keysPerRequest);
  const isBulk = command.type === 'UpdateWhere' || command.type === 'DeleteWhere';
  if (!isReturning) return isBulk ? Math.max(1 / rowsPerRequest, (command.limit ?? 0) / keysPerRequest) : 0;
  return (isBulk ? (command.limit ?? rowsPerRequest) : 1) / rowsPerRequest;
}

/** Identifies the tables whose rows a valid command returns. Undefined if it has no `returning`. */
export function returnsFrom(command: CommandInput): string | undefined {
  const parts = command.type === 'Transaction' ? partsOf(command) : [command];
  const tables = parts.flatMap((part) => ('returning' in part && part.returning !== undefined ? part.table : []));
  return tables.length > 0 && 'tenantId' in command ? [command.tenantId, ...new Set(tables)].join() : undefined;
}
