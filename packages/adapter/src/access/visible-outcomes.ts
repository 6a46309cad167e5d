import type { Grant } from '@kimberlite/base';
import type { KernelError } from '@kimberlite/kernel';
import { decodeOutcomes, encodeOutcomes, rewriteReply } from '@kimberlite/wire/internal';

/** Strips the data from a rejection. A quota's `scope` stays, because the client needs it to decide on a retry. */
function withoutData(error: KernelError): KernelError {
  const { code, retryable } = error;
  const what = error.at === undefined ? 'a write to another table' : 'a read or write of the function';
  const message = `${what} was rejected with ${code}, and nothing was changed`;
  const { scope, retryAfterMs } = error as { readonly scope?: unknown; readonly retryAfterMs?: unknown };
  const details = Object.entries({ scope, retryAfterMs }).filter(([, value]) => value !== undefined);
  return { code, message, retryable, ...Object.fromEntries(details) } as KernelError;
}

/**
 * The system tables that hold definitions. A token that is limited to some tables may still read their definitions
 * here.
 */
const definitionTables: readonly string[] = ['$tables', '$indexes', '$projections'];

/**
 * Whether a rejection may show rows that this token cannot read. The `call` role may read no rows, so any rejection of
 * a read or write within a transaction counts, and only those have `at`. For other roles the error's `table` decides,
 * since every error that quotes a row has one.
 */
function mayQuoteHiddenRows({ role, tables }: Grant, error: KernelError): boolean {
  if (role === 'call') return error.at !== undefined;
  const table = 'table' in error ? error.table : null;
  // An empty table name hides nothing: it means that the tenant's data has been erased from the error.
  return tables !== null && !!table && !tables.includes(table) && !definitionTables.includes(table);
}

/**
 * Strips the data from rejections that concern a table which the token may not read, so that it learns only the code.
 * This applies to stored outcomes too.
 */
export function visibleOutcomes(grant: Grant, body: Uint8Array): Uint8Array {
  if (grant.role !== 'call' && grant.tables === null) return body;
  return outcomesVisibleTo(() => grant, body);
}

type GrantAt = (index: number) => Grant | undefined;

/** Hides the rows that each command's own grant does not cover. A command without a grant sees everything. */
export const outcomesVisibleTo = (grantAt: GrantAt, body: Uint8Array): Uint8Array =>
  rewriteReply(body, (outcomes) => withoutRows(grantAt, outcomes));

function withoutRows(grantAt: GrantAt, body: Uint8Array): Uint8Array {
  const outcomes = decodeOutcomes(body);
  if (!outcomes.ok || outcomes.value.every(({ ok }) => ok)) return body;
  return encodeOutcomes(
    outcomes.value.map((outcome, index) => {
      const grant = grantAt(index);
      return outcome.ok || grant === undefined || !mayQuoteHiddenRows(grant, outcome.error)
        ? outcome
        : { ...outcome, error: withoutData(outcome.error) };
    }),
  );
}
