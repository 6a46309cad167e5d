import type { Database } from '@kimberlite/client';
import {
  failedActions,
  failedTimers,
  forEachAction,
  forEachRow,
  retryActions,
  retryTimers,
} from '@kimberlite/client/internal';
import { type CommandInput, type TimerCall, unpackStored } from '@kimberlite/kernel';
import { nextCronTime } from '@kimberlite/node';
import { ask, askWhole, fail, reportOf } from '@kimberlite/tooling';

// Finds a tenant's timers and started actions that have failed or are on hold, and retries or cancels each with a
// command. An interrupted run can be repeated.

type Row = Readonly<Record<string, unknown>>;

export interface WorkTenant {
  readonly client: Database;
  readonly tenantId: number;
  readonly frozen: boolean;
  readonly heldAt: number | null;
  readonly failedTimers: number;
  readonly retryingTimers: number;
  /**
   * The current time in microseconds: the later of the log's latest timestamp and this machine's clock. The log's time
   * alone would not do, because it stands still in an idle cluster.
   */
  readonly nowUs: number;
}

export interface Changed {
  readonly timers: number;
  readonly actions: number;
}

/**
 * Reads whether a tenant's work is on hold, and its numbers of failed and retrying timers. A `tenantId` of 0 reads all
 * tenants.
 */
export async function workTenants(client: Database, tenantId: number): Promise<WorkTenant[]> {
  const select = ['tenantId', 'frozen', 'heldAt', 'failedTimers', 'retryingTimers'];
  const { rows, timestamp } = await askWhole(client, { tenantId, table: '$tenants', select }).catch(
    (error: unknown) => {
      if (reportOf(error).code !== 'ColumnNotFound') throw error;
      throw fail('UpgradeNeeded', 'This command needs release 0.6.0 on all nodes.', 'Finish upgrading them.');
    },
  );
  const nowUs = Math.max(Date.now() * 1000, timestamp);
  return rows.map((row) => ({ client, nowUs, ...row }) as WorkTenant);
}

const exec = ({ client, tenantId }: WorkTenant, command: Row) => client.exec({ tenantId, ...command } as CommandInput);

export const setHold = (tenant: WorkTenant, held: boolean): Promise<unknown> =>
  exec(tenant, { type: 'HoldWork', held });

export async function summarize({
  client,
  tenantId,
  heldAt,
  failedTimers,
  retryingTimers,
  nowUs,
}: WorkTenant): Promise<Row> {
  const count = async (table: string, where: Row): Promise<unknown> =>
    (await ask(client, { tenantId, table, where, aggregates: { rows: 'count' } })).rows[0]?.['rows'] ?? 0;
  const due = { dueAt: { gte: 0, lte: nowUs } };
  const [dueTimers, dueActions, failedActions] = await Promise.all([
    count('$timers', due),
    count('$actions', due),
    count('$actions', { state: 'failed' }),
  ]);
  return { tenantId, held: heldAt !== null, dueTimers, dueActions, retryingTimers, failedTimers, failedActions };
}

const timerColumns = ['timer', 'dueAt', 'everyMs', 'failedDueAt', 'transaction'];

const forEachTimer = (tenant: WorkTenant, where: Row, commandOf: (row: Row) => Row | null): Promise<number> =>
  forEachRow(tenant, { table: '$timers', where, select: timerColumns }, commandOf);

/** The command that gives up a timer's due times from `dueAt` through `throughUs`. */
function skipOf({ timer, everyMs, transaction }: Row, dueAt: number, throughUs = dueAt): Row {
  const skip = { type: 'SkipTimer', timer, dueAt };
  if (typeof everyMs === 'number') {
    const everyUs = everyMs * 1000;
    return { nextAt: dueAt + (Math.floor((throughUs - dueAt) / everyUs) + 1) * everyUs, ...skip };
  }
  const stored = transaction instanceof Uint8Array ? unpackStored(transaction) : null;
  const call = stored?.ok === true ? (stored.value as { call?: TimerCall }).call : undefined;
  if (call?.cron === undefined) return skip;
  const nextAt = nextCronTime(call.cron, throughUs, call.timeZone);
  return nextAt === null ? { type: 'Cancel', timer } : { nextAt, ...skip };
}

/**
 * Retries the failed timer or action of this name, or else all. Actions go first, so that those which the timers start
 * are left alone.
 */
export const retryFailed = async (tenant: WorkTenant, name: string | undefined): Promise<Changed> => ({
  actions: await retryActions(tenant, name),
  timers: await retryTimers(tenant, name),
});

/**
 * Discards the failed timer or action with this name, or all failed ones without a name. A timer that is still being
 * retried is discarded only if it is named.
 */
export const discardFailed = async (tenant: WorkTenant, name: string | undefined): Promise<Changed> => ({
  actions: await forEachAction(tenant, failedActions(name), 'CancelAction'),
  timers: await forEachTimer(tenant, failedTimers(name), (row) =>
    name === undefined && row['failedDueAt'] === row['dueAt'] ? null : skipOf(row, Number(row['failedDueAt'])),
  ),
});

/**
 * Cancels the due timer runs and actions of a tenant on hold, for example because the original cluster already ran them
 * before a restore. Work added since the hold began stays, because no other cluster can have run it.
 */
export async function cancelHeld(tenant: WorkTenant, throughUs = tenant.nowUs): Promise<Changed> {
  const [dueAt, beforeHold] = [{ gte: 0, lte: throughUs }, { lte: tenant.heldAt }];
  return {
    actions: await forEachAction(tenant, { dueAt, startedAt: beforeHold }, 'CancelAction'),
    timers: await forEachTimer(tenant, { dueAt, scheduledAt: beforeHold }, (row) =>
      skipOf(row, Number(row['dueAt']), throughUs),
    ),
  };
}
