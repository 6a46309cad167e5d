import type { QueryInput, Row } from '@kimberlite/client';
import { failedActions, failedTimers, retryActions, retryTimers, wasDeclined } from '@kimberlite/client/internal';
import { formatTime, plural } from '../format.ts';

/** A failed timer or action, as its list shows it. */
export interface Failure {
  readonly name: string;
  readonly handler: string;
  readonly facts: string;
  readonly error: string;
}

export interface WorkKind {
  readonly noun: string;
  readonly query: (tenantId: number) => QueryInput;
  readonly describe: (row: Row) => Failure;
  /** Retries the failed timer or action with the given name, or all failed ones if no name is given. */
  readonly retry: typeof retryTimers;
}

const timeOf = (us: unknown): string => formatTime(Number(us) / 1000);

export const timers: WorkKind = {
  noun: 'timer',
  query: (tenantId) => ({ tenantId, table: '$timers', where: failedTimers() }),
  describe: (row) => {
    const { timer, mutation, dueAt, failedDueAt, failures, lastError, lastErrorPart } = row;
    const state = wasDeclined(row)
      ? ' · stopped by its precondition'
      : dueAt === failedDueAt
        ? ' · still being retried'
        : '';
    return {
      name: String(timer),
      handler: String(mutation ?? 'fixed writes'),
      facts: `due ${timeOf(failedDueAt)} · ${plural(Number(failures), 'failure')}${state}`,
      error: [lastError, lastErrorPart].filter(Boolean).join(' at '),
    };
  },
  retry: retryTimers,
};

export const actions: WorkKind = {
  noun: 'action',
  query: (tenantId) => ({ tenantId, table: '$actions', where: failedActions() }),
  describe: ({ runId, action, startedAt, attempt, lastError }) => ({
    name: String(runId),
    handler: String(action),
    facts: `started ${timeOf(startedAt)} · ${plural(Number(attempt), 'attempt')}`,
    error: String(lastError ?? ''),
  }),
  retry: retryActions,
};
