import type { CommandInput, QueryInput } from '@kimberlite/language';
import type { Database } from './database.ts';

// Finds a tenant's failed work, and sends a command for each piece. An interrupted run can be repeated.
// `kimberlite work` and the dashboard share this.

type Fields = Readonly<Record<string, unknown>>;
type Client = Pick<Database, 'query' | 'exec'>;

/** Rows per query, whose commands are in flight together. */
const pageRows = 500;

export interface TenantWork {
  readonly client: Client;
  readonly tenantId: number;
  /** Receives the number of changes that each page has made. */
  readonly onChanged?: (count: number) => void;
}

/** Sends each row's command, if it has one. Returns the number of commands that changed something. */
export async function forEachRow(
  { client, tenantId, onChanged }: TenantWork,
  query: Fields,
  commandOf: (row: Fields) => Fields | null,
): Promise<number> {
  let changed = 0;
  let cursor: string | undefined;
  do {
    const page = await client.query({ tenantId, limit: pageRows, cursor, ...query } as QueryInput);
    const commands = page.rows.map(commandOf).filter((each) => each !== null);
    const replies = await Promise.all(commands.map((each) => client.exec({ tenantId, ...each } as CommandInput)));
    const { length } = replies.filter(({ result }) => Object.values(result ?? {}).includes(true));
    changed += length;
    onChanged?.(length);
    cursor = page.cursor;
  } while (cursor !== undefined);
  return changed;
}

export const forEachAction = (tenant: TenantWork, where: Fields, type: string): Promise<number> =>
  forEachRow(tenant, { table: '$actions', where, select: ['runId'] }, ({ runId }) => ({ type, runId }));

/** The conditions that select the failed work of this name, or else all. */
export const failedTimers = (timer?: string) => ({ failedDueAt: { gte: 0 }, ...(timer !== undefined && { timer }) });
export const failedActions = (runId?: string) => ({ state: 'failed', ...(runId !== undefined && { runId }) });

/** Whether the timer was stopped by its own `if` precondition, which is intended and not a fault. */
export const wasDeclined = ({ lastError, lastErrorPart }: Fields): boolean =>
  lastError === 'PreconditionFailed' && String(lastErrorPart).startsWith('if[');

export const retryActions = (tenant: TenantWork, runId?: string): Promise<number> =>
  forEachAction(tenant, failedActions(runId), 'RetryAction');

/** Retries failed timers. A timer that its own precondition has stopped is retried only if `name` names it. */
export const retryTimers = (tenant: TenantWork, name?: string): Promise<number> =>
  forEachRow(
    tenant,
    { table: '$timers', where: failedTimers(name), select: ['timer', 'lastError', 'lastErrorPart'] },
    (row) => (name === undefined && wasDeclined(row) ? null : { type: 'RetryTimer', timer: row['timer'] }),
  );
