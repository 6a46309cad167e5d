import { type QueryDocument, reportOf } from '@kimberlite/tooling';

type Row = Readonly<Record<string, unknown>>;

/** Actions per query. Each page sorts all of the tenant's actions, so pages are as large as they can be. */
const pageActions = 10_000;

/**
 * Converts a row of `$actions` to a StartAction command. The action keeps its `runId`, so that an external service can
 * detect the duplicate if both the old and the new cluster run it.
 */
function startOf({ runId, action, input, caller, state, attempts, failures, backoffMs, dueAt, lastError }: Row): Row {
  const rest =
    state === 'failed' ? { attempts, error: lastError } : { attempts: Number(attempts) - Number(failures), at: dueAt };
  return { type: 'StartAction', runId, name: action, input, caller, backoffMs, ...rest };
}

/**
 * The pages of a tenant's started actions, as the commands that store them again. In a snapshot they come in the order
 * of the queue, which the import then keeps. Without one, an action whose due time changes could be missed.
 */
export async function* startedActions(
  read: (query: object) => Promise<QueryDocument>,
  tenantId: number,
  isSnapshot: boolean,
): AsyncGenerator<readonly Row[]> {
  const query = { tenantId, table: '$actions', limit: pageActions, ...(isSnapshot && { orderBy: ['dueAt'] }) };
  let cursor: string | undefined;
  do {
    const page = await read({ ...query, cursor }).catch((error: unknown) => {
      // Releases before protocol version 4 have no actions.
      if (cursor === undefined && reportOf(error).code === 'InvalidCommand') return null;
      throw error;
    });
    cursor = page?.cursor;
    yield page?.rows.map(startOf) ?? [];
  } while (cursor !== undefined);
}
