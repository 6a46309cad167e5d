import { newEdit, OrderedMap } from '../collections/ordered-map.ts';
import { emptyEntries } from '../pages/entry-map.ts';
import { timersTable } from '../state/internal-tables.ts';
import { findTenant, type TableState } from '../state/state.ts';
import { namedKey } from '../values/key.ts';
import type { QueryState } from './prepare-query.ts';
import type { Query } from './query-types.ts';

// Timers have no history, but an export must read them at the position of its rows, over many pages. So it asks one node to hold
// on to the present version of `$timers`. That is not replicated: after a failover the export starts again at a new position.

/** How long a hold outlasts its last read, in microseconds of cluster time. It keeps replaced rows in memory meanwhile. */
const idleUsMax = 30_000_000;
/** Holds for the tokens of one tenant, or of all. One more ends the oldest, so a tenant cannot end another's. */
const holdsPerScopeMax = 8;

/** The query that starts a hold at the position of its answer. The hold has every tenant that the caller's token covers. */
export const holdTimersQuery = (tenantId: number): Query => ({
  tenantId,
  table: timersTable,
  select: ['transaction'],
  limit: 1,
});

const startsHold = ({ select, at }: Query): boolean =>
  at === undefined && select?.length === 1 && select[0] === 'transaction';

type Scope = number | 'all';

interface Hold {
  readonly scope: Scope;
  readonly position: number;
  readonly timestamp: number;
  readonly tables: QueryState['tables'];
  /** The time of the first request after its last read, or null before that request. */
  readUs: number | null;
}

function timerTables(state: QueryState, scope: Scope): QueryState['tables'] {
  const tenantIds = scope === 'all' ? [] : [scope];
  if (scope === 'all') {
    for (const at = state.tenants.ascend(); at.key !== undefined; at.next()) tenantIds.push(at.value.tenantId);
  }
  const edit = newEdit();
  let tables = OrderedMap.empty<TableState>();
  for (const tenantId of tenantIds) {
    const table = state.tables.get(namedKey(tenantId, timersTable));
    if (table !== undefined) tables = tables.set(table.key, { ...table, expiries: emptyEntries() }, edit);
  }
  return tables;
}

/** The earlier versions of `$timers` that one node keeps for exports. */
export class HeldTimers {
  /** Oldest first. */
  private holds: Hold[] = [];

  /** The state from which to answer a valid query outside the log. `scope` is the tenant of the caller's token. */
  stateFor(state: QueryState, asked: Query, scope: Scope): QueryState {
    if (asked.table !== timersTable) return state;
    if (startsHold(asked)) this.add(state, scope);
    const position = asked.at !== undefined && 'position' in asked.at ? asked.at.position : undefined;
    const hold = this.holds.findLast((each) => each.scope === scope && each.position === position);
    // The timers of a deleted tenant must not be shown to a new one with its id.
    if (hold === undefined || (findTenant(state, asked.tenantId)?.created ?? 0) > hold.position) return state;
    hold.readUs = null;
    return { ...state, position: hold.position, timestamp: hold.timestamp, tables: hold.tables };
  }

  private add(state: QueryState, scope: Scope): void {
    const { position, timestamp } = state;
    const own = this.holds.filter((each) => each.scope === scope);
    if (own.some((each) => each.position === position)) return;
    if (own.length >= holdsPerScopeMax) this.holds.splice(this.holds.indexOf(own[0] as Hold), 1);
    this.holds.push({ scope, position, timestamp, tables: timerTables(state, scope), readUs: null });
  }

  /** Ends the holds that are no longer read. Call it with the time of each request that is applied. */
  expire(nowUs: number): void {
    if (this.holds.length === 0) return;
    for (const hold of this.holds) hold.readUs ??= nowUs;
    this.holds = this.holds.filter(({ readUs }) => nowUs - (readUs ?? nowUs) <= idleUsMax);
  }
}
