import { type ChangeLog, copyOpenChunk } from '../history/change-log.ts';
import type { IdempotencyWindow } from '../state/idempotency-window.ts';
import { copyShares } from '../state/key-shares.ts';
import type { IndexState, TableState, TenantState } from '../state/state.ts';
import type { Edit } from '../storage/collections/ordered-map.ts';

// The copies that a batch changes in place. They name each field, because a spread produces a different hidden class
// than a literal. With several classes V8 looks up each field by name, which costs 7% of a write.

export const copyTenant = (tenant: TenantState, edit: Edit): TenantState => ({
  edit,
  tenantId: tenant.tenantId,
  name: tenant.name,
  quotaBytes: tenant.quotaBytes,
  quotaRows: tenant.quotaRows,
  quotaTables: tenant.quotaTables,
  idempotencyWindow: tenant.idempotencyWindow,
  rate: tenant.rate,
  pause: tenant.pause,
  created: tenant.created,
  lineage: tenant.lineage,
  isFrozen: tenant.isFrozen,
  heldAt: tenant.heldAt,
  failedTimers: tenant.failedTimers,
  retryingTimers: tenant.retryingTimers,
  move: tenant.move,
  tables: tenant.tables,
  rows: tenant.rows,
  usedBytes: tenant.usedBytes,
});

export const copyTable = (table: TableState, edit: Edit): TableState => ({
  edit,
  key: table.key,
  tenantId: table.tenantId,
  name: table.name,
  columns: table.columns,
  places: table.places,
  defaults: table.defaults,
  omitted: table.omitted,
  keyPlaces: table.keyPlaces,
  inKey: table.inKey,
  packings: table.packings,
  generated: table.generated,
  lastId: table.lastId,
  created: table.created,
  references: table.references,
  checks: table.checks,
  rules: table.rules,
  referrers: table.referrers,
  alteration: table.alteration,
  lastFailure: table.lastFailure,
  replaced: table.replaced,
  indexes: table.indexes,
  projections: table.projections,
  rows: table.rows,
  expiries: table.expiries,
  rowBytes: table.rowBytes,
  seed: table.seed,
  digest: table.digest.copy(),
});

export const copyIndex = (index: IndexState, edit: Edit): IndexState => ({
  edit,
  kind: index.kind,
  key: index.key,
  tenantId: index.tenantId,
  name: index.name,
  table: index.table,
  places: index.places,
  unique: index.unique,
  ignoreCase: index.ignoreCase,
  folding: index.folding,
  search: index.search,
  created: index.created,
  filled: index.filled,
  problem: index.problem,
  entries: index.entries,
  runs: index.runs && { ...index.runs, maps: [...index.runs.maps] },
  entryBytes: index.entryBytes,
});

export const copyWindow = (window: IdempotencyWindow, edit: Edit): IdempotencyWindow => ({
  edit,
  tenantId: window.tenantId,
  outcomes: window.outcomes,
  ids: window.ids,
  shares: copyShares(window.shares),
  usedBytes: window.usedBytes,
  excessBytes: window.excessBytes,
  oldestUs: window.oldestUs,
  markKey: window.markKey,
  outcomesBeforeMark: window.outcomesBeforeMark,
  digest: window.digest.copy(),
});

export const copyChangeLog = (log: ChangeLog, edit: Edit): ChangeLog => ({
  edit,
  tenantId: log.tenantId,
  retainBytes: log.retainBytes,
  retainSeconds: log.retainSeconds,
  floor: log.floor,
  floorLink: log.floorLink,
  trimmed: log.trimmed,
  full: log.full,
  open: copyOpenChunk(log),
  storedOpen: null,
  version1Bytes: log.version1Bytes,
  version2Bytes: log.version2Bytes,
  link: log.link.copy(),
});
