import { assert } from '@kimberlite/base';
import { defineRejection } from '@kimberlite/language/commands';
import { stateTransitionFailed } from '@kimberlite/language/rejections';

// Rejections by a quota, the budget, or a fixed limit on the number of objects.

export interface QuotaUse {
  readonly scope: 'cluster' | 'tenant';
  readonly usedBytes: number;
  readonly neededBytes: number;
  readonly limitBytes: number;
}

export const quotaExceeded = defineRejection('quotaExceeded', (use: QuotaUse) => {
  assert(use.neededBytes > 0, 'only growth can exceed a quota');
  const owner = use.scope === 'cluster' ? 'the cluster' : 'the tenant';
  const remedy =
    use.scope === 'cluster'
      ? 'delete rows or raise the budget with SetBudget'
      : 'delete rows or raise quotaBytes with SetQuota';
  return {
    code: 'QuotaExceeded',
    message: `${owner} uses ${use.usedBytes} of ${use.limitBytes} bytes and the command needs ${use.neededBytes} more; ${remedy}, then retry`,
    retryable: true,
    ...use,
  };
});

/** A tenant has reached its quota of rows or tables. */
export const tooMany = defineRejection('tooMany', (scope: 'rows' | 'tables', used: number, limit: number) => ({
  code: 'QuotaExceeded',
  message:
    `the tenant has ${used} ${scope} and its quota is ${limit}; ` +
    (scope === 'rows' ? 'delete some or raise quotaRows' : 'drop some or raise quotaTables') +
    ' with SetQuota, then retry',
  retryable: true,
  scope,
  used,
  limit,
}));

export const rateExceeded = defineRejection('rateExceeded', (commandsPerSecond: number, retryAfterMs: number) => ({
  code: 'QuotaExceeded',
  message: `the tenant reached its quota of ${commandsPerSecond} commands per second; retry in ${retryAfterMs} ms, or raise quotaCommandsPerSecond with SetQuota`,
  retryable: true,
  scope: 'rate',
  commandsPerSecond,
  retryAfterMs,
}));

export const tooManyColumns = defineRejection('tooManyColumns', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" would exceed the limit of ${max} columns; add fewer or drop some`),
);

export const tooManyDroppedColumns = defineRejection('tooManyDroppedColumns', (table: string, max: number) =>
  stateTransitionFailed(
    `table "${table}" would exceed the limit of ${max} columns including dropped ones; copy its rows to a new table`,
  ),
);

export const tooManyIndexes = defineRejection('tooManyIndexes', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" has reached the limit of ${max} indexes; drop one first`),
);

export const tooManyProjections = defineRejection('tooManyProjections', (table: string, max: number) =>
  stateTransitionFailed(`table "${table}" has reached the limit of ${max} projections; drop one first`),
);

export const tooManyTenants = defineRejection('tooManyTenants', (max: number) =>
  stateTransitionFailed(`the cluster has reached the limit of ${max} tenants; delete one first`),
);

export const tooManyRevocations = defineRejection('tooManyRevocations', (max: number) =>
  stateTransitionFailed(
    `the cluster has reached the limit of ${max} revocations, and none can be pruned yet; rotate the signing key to invalidate the token`,
  ),
);

export const tooManyTables = defineRejection('tooManyTables', (tenantId: number, max: number) =>
  stateTransitionFailed(`tenant ${tenantId} has reached the limit of ${max} tables; drop one first`),
);

export const releasesTooLarge = defineRejection('releasesTooLarge', (limitBytes: number) =>
  stateTransitionFailed(
    `the stored releases have reached the limit of ${limitBytes} bytes; deploy fewer or smaller files`,
  ),
);
