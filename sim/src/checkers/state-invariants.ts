import { assert } from '@kimberlite/base';
import { findMove, findTenant, type KernelState, namedKey, type OrderedMap, type TableState } from '@kimberlite/kernel';

// The kernel keeps totals and cross-references up to date with each write. The state hash does not cover them, so all
// replicas could share a mistake in them. These assertions recompute them, which costs too much for a real node.
// They read no rows, because that would change the replica's cache and with it the course of the run.

function valuesOf<V>(map: OrderedMap<V>): V[] {
  const values: V[] = [];
  for (const at = map.ascend(); at.key !== undefined; at.next()) values.push(at.value);
  return values;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

/** Asserts that the parts of a state agree with each other. */
export function assertState(state: KernelState): void {
  const tables = valuesOf(state.tables);
  assertTenants(state, tables);
  assertTables(state, tables);
  assertDerived(state, tables);
  assertHistory(state);
}

function assertTenants(state: KernelState, tables: readonly TableState[]): void {
  const tenants = valuesOf(state.tenants);
  for (const { tenantId, rows, usedBytes, move } of tenants) {
    const own = tables.filter((table) => table.tenantId === tenantId);
    assert(rows === sum(own.map((table) => table.rows.size)), 'a tenant counts the rows of its tables');
    assert(usedBytes >= sum(own.map((table) => table.rowBytes)), 'the bytes of a tenant include its rows');
    if (move !== null)
      assert(move.phase === findMove(state, tenantId)?.phase, 'a tenant links to the record of its move');
  }
  assert(state.usedBytes >= sum(tenants.map((tenant) => tenant.usedBytes)), 'the bytes of a state include its tenants');
  for (const { tenantId, ids, outcomes } of valuesOf(state.idempotency)) {
    assert(tenantId === 0 || findTenant(state, tenantId) !== undefined, 'no outcome outlives its tenant');
    assert(ids.size === outcomes.size, 'each remembered outcome has one id');
  }
}

function assertTables(state: KernelState, tables: readonly TableState[]): void {
  for (const { tenantId, rows, expiries } of tables) {
    assert(tenantId === 0 || findTenant(state, tenantId) !== undefined, 'no table outlives its tenant');
    assert(expiries.size <= rows.size, 'a row has at most one expiry');
  }
  const expiring = tables.filter(({ expiries }) => expiries.size > 0);
  assert(state.timers.size === expiring.length, 'each table with expiring rows is queued once');
}

function assertDerived(state: KernelState, tables: readonly TableState[]): void {
  const indexes = valuesOf(state.indexes);
  const projections = valuesOf(state.projections);
  for (const { key, tenantId, table: name, search, filled, entries } of indexes) {
    const table = state.tables.get(namedKey(tenantId, name));
    assert(table?.indexes.includes(key) === true, 'a table lists each of its indexes');
    if (filled === null && !search)
      assert(entries.size === table?.rows.size, 'a complete index has an entry for each row');
  }
  for (const { key, tenantId, table: name } of projections) {
    const table = state.tables.get(namedKey(tenantId, name));
    assert(table?.projections.includes(key) === true, 'a table lists each of its projections');
  }
  const building = [...indexes, ...projections].filter(({ filled, problem }) => filled !== null && problem === null);
  const altering = tables.filter(({ alteration }) => alteration !== null);
  assert(state.work.size === building.length + altering.length, 'each unfinished build is listed once');
  assert(state.buildTurns.queue.size === state.work.size, 'each listed build waits for its turn');
}

function assertHistory(state: KernelState): void {
  const logs = valuesOf(state.changes);
  for (const { tenantId, floor, full } of logs) {
    assert(findTenant(state, tenantId) !== undefined, 'no change log outlives its tenant');
    assert(full === null || full.lastPosition > floor, 'a change log keeps only chunks above its floor');
  }
  const bytes = sum(logs.map((log) => (state.accounting === 1 ? log.version1Bytes : log.version2Bytes)));
  assert(state.changeBytes === bytes, 'the bytes of history are those of the change logs');
}
