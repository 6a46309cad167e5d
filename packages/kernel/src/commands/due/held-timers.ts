import type { Query } from '@kimberlite/language';
import { namedKey } from '@kimberlite/language/packed';
import type { QueryState } from '../../query/plan/prepare-query.ts';
import { heldTables, timersTable } from '../../rows/internal-tables.ts';
import { findTenant, type KernelState, type TableState } from '../../state/state.ts';
import { newEdit, OrderedMap } from '../../storage/collections/ordered-map.ts';
import { emptyEntries } from '../../storage/pages/entry-map.ts';

// Timers have no history, but an export must read them at the position of its rows, over many pages. So it asks one
// node to hold on to the present version of `$timers`. That is not replicated: after a failover the export starts again
// at a new position.

/**
 * How long a held snapshot of `$timers` is kept after its last read, in microseconds of cluster time. Until then it
 * keeps replaced rows in memory.
 */
const idleUsMax = 30_000_000;
/**
 * The interval between sweeps that release idle snapshots. Sweeping on every request would cost time for each held
 * snapshot.
 */
const sweepUs = 1_000_000;
/** The most holds per scope, which is one tenant or all tenants. Starting another ends the scope's oldest hold. */
const holdsPerScopeMax = 8;
/** When a new hold starts, all holds together may exceed the size of the state by this many bytes. */
const extraBytesMaxDefault = 64 * 2 ** 20;

/**
 * The query that makes a node keep a snapshot (a hold) of the timers at the position of its answer. The snapshot
 * includes every tenant that the caller's token covers.
 */
export const holdTimersQuery = (tenantId: number): Query => ({
  tenantId,
  table: timersTable,
  select: ['transaction'],
  limit: 1,
});

const startsHold = ({ select, at }: Query): boolean =>
  at === undefined && select?.length === 1 && select[0] === 'transaction';

type Scope = number | 'all';
type SizedState = QueryState & Pick<KernelState, 'usedBytes'>;

interface Hold {
  readonly scope: Scope;
  readonly position: number;
  readonly timestamp: number;
  readonly tables: QueryState['tables'];
  /** The most memory that the hold can keep alive, which it does once all of its rows have been replaced. */
  readonly bytes: number;
  /** The time of the first sweep after its last read, or null before that sweep. */
  readUs: number | null;
}

function timersOf(state: QueryState, scope: Scope): Pick<Hold, 'tables' | 'bytes'> {
  const tenantIds = scope === 'all' ? [] : [scope];
  if (scope === 'all') {
    for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) tenantIds.push(at.value.tenantId);
  }
  const edit = newEdit();
  let tables = OrderedMap.empty<TableState>();
  let bytes = 0;
  for (const key of tenantIds.flatMap((tenantId) => heldTables.map((name) => namedKey(tenantId, name)))) {
    const table = state.tables.get(key);
    if (table === undefined) continue;
    tables = tables.set(table.key, { ...table, expiries: emptyEntries() }, edit);
    bytes += table.rowBytes;
  }
  return { tables, bytes };
}

/** The earlier versions of `$timers` and `$actions` that one node keeps for exports. */
export class HeldTimers {
  /** Oldest first. */
  private holds: Hold[] = [];
  private sweptUs = Number.NEGATIVE_INFINITY;
  private readonly extraBytesMax: number;

  constructor(extraBytesMax = extraBytesMaxDefault) {
    this.extraBytesMax = extraBytesMax;
  }

  /** The state from which to answer a valid query outside the log. `scope` is the tenant of the caller's token. */
  stateFor(state: SizedState, asked: Query, scope: Scope): QueryState {
    if (!heldTables.includes(asked.table)) return state;
    if (startsHold(asked)) this.add(state, scope);
    const position = asked.at !== undefined && 'position' in asked.at ? asked.at.position : undefined;
    const hold = this.holds.findLast((each) => each.scope === scope && each.position === position);
    // The timers of a deleted tenant must not be shown to a new one with its id.
    if (hold === undefined || (findTenant(state, asked.tenantId)?.created ?? 0) > hold.position) return state;
    hold.readUs = null;
    return { ...state, position: hold.position, timestamp: hold.timestamp, tables: hold.tables };
  }

  /**
   * Releases the snapshot that `stateFor` returned as this state, after a read of it found a segment missing. The
   * segment may be in no checkpoint any more, and so beyond repair.
   */
  abandon({ tables }: QueryState): void {
    this.holds = this.holds.filter((hold) => hold.tables !== tables);
  }

  private add(state: SizedState, scope: Scope): void {
    const { position, timestamp } = state;
    const own = this.holds.filter((each) => each.scope === scope);
    if (own.some((each) => each.position === position)) return;
    if (own.length >= holdsPerScopeMax) this.endOldest(scope);
    const timers = timersOf(state, scope);
    const bytesMax = state.usedBytes + this.extraBytesMax - timers.bytes;
    while (this.holds.length > 0 && this.holds.reduce((sum, { bytes }) => sum + bytes, 0) > bytesMax) {
      this.endOldest(this.mostWasteful(state, scope));
    }
    this.holds.push({ scope, position, timestamp, ...timers, readUs: null });
  }

  private endOldest(scope: Scope): void {
    const oldest = this.holds.find((each) => each.scope === scope);
    this.holds = this.holds.filter((each) => each !== oldest);
  }

  /**
   * Chooses the scope that must give up a hold: the one whose held bytes exceed the size of its current timers by the
   * most. A tenant with one large export is thus the last to lose its hold. All existing holds of `adding` count as
   * excess, because it is about to get a new one.
   */
  private mostWasteful(state: QueryState, adding: Scope): Scope {
    const excess = new Map<Scope, number>();
    for (const { scope, bytes } of this.holds) {
      const before = excess.get(scope) ?? (scope === adding ? 0 : -timersOf(state, scope).bytes);
      excess.set(scope, before + bytes);
    }
    return [...excess].reduce((most, each) => (each[1] > most[1] ? each : most))[0];
  }

  /** Ends the holds that are no longer read. Call it with the time of each request that is applied. */
  expire(nowUs: number): void {
    // Compare the absolute difference, because time goes back if the replica rebuilds its state from the log.
    if (this.holds.length === 0 || Math.abs(nowUs - this.sweptUs) < sweepUs) return;
    this.sweptUs = nowUs;
    for (const hold of this.holds) hold.readUs ??= nowUs;
    this.holds = this.holds.filter(({ readUs }) => nowUs - (readUs ?? nowUs) <= idleUsMax);
  }
}
