import type { AlterTable, Row, Where } from '@kimberlite/language';
import type { Work } from '../schema/plan-types.ts';
import { KimberliteError } from '../session/failure.ts';
import { sleep } from '../transport/timers.ts';
import type { Watch } from '../watch/watch.ts';
import { alterTable, untilAltered } from './alter-table.ts';
import { Backfill, type Migrating } from './backfill.ts';
import { type Key, keyFields, keyIn } from './key-windows.ts';

// Makes a backfilled column required while older instances of the application still write rows without it. The cluster
// rejects new nulls from the start of the alteration, which fails if its scan finds one. A watch fills those written
// just before.

type Requirement = Extract<Work, { kind: 'require' }>;
type FillRow = (key: Key) => Promise<void>;

/**
 * How long to keep retrying the alteration while other clients' writes of null make it fail, unless the call has its
 * own timeout. `pauseMs` is the pause between attempts.
 */
const racingMsDefault = 30_000;
const pauseMs = 10;
/** Rows from the watch that are filled at a time. */
const inFlightMax = 256;

/**
 * Backfills each row whose column the watch reports as null. Rows are filled concurrently, to keep up with the changes.
 * Errors are ignored: the alteration names each row that remains, and filling it then reports the error.
 */
async function fillWatched(
  watch: Watch,
  { table, column }: Requirement,
  fillRow: FillRow,
  isOver: () => boolean,
): Promise<void> {
  const inFlight = new Set<Promise<unknown>>();
  try {
    for await (const { before, after } of watch) {
      if (isOver()) break;
      // Fill only rows whose column has just become null. Otherwise a backfill function that returns null would trigger
      // itself without end.
      if (after?.[column] !== null || before?.[column] === null) continue;
      const filled: Promise<unknown> = fillRow(keyIn(table.primaryKey, after))
        .catch(() => undefined)
        .then(() => inFlight.delete(filled));
      inFlight.add(filled);
      if (inFlight.size >= inFlightMax) await inFlight.values().next().value;
    }
  } finally {
    await Promise.all(inFlight);
  }
}

/** Returns a rejection that another attempt may overcome, or undefined once the column is required. */
async function attempt({ database, call }: Migrating, command: AlterTable): Promise<KimberliteError | undefined> {
  try {
    await alterTable(database, command, call);
    return undefined;
  } catch (error) {
    if (!(error instanceof KimberliteError)) throw error;
    if (error.code === 'TableBusy') await untilAltered(database, command, Number(error.details['position']), call);
    else if (error.code !== 'NotNullViolation') throw error;
    return error;
  }
}

function outpaced({ code, details }: KimberliteError, table: string, column: string): KimberliteError {
  const problem = `other clients keep writing rows of table "${table}" without column "${column}"`;
  const message = `${problem}; stop or upgrade them, or give the column a default, and migrate again`;
  return new KimberliteError({ code, message, details, retryable: true, outcome: 'not-applied' });
}

export async function requireColumn(migrating: Migrating, requirement: Requirement): Promise<void> {
  const { database, tenantId, call } = migrating;
  const { column, fills } = requirement;
  const { name: table, primaryKey } = requirement.table;
  const command = { type: 'AlterTable', tenantId, table, change: { [column]: { nullable: false } } } as const;
  const backfills = fills.map((fill) => new Backfill(migrating, requirement.table, fill));
  const fillRow: FillRow = async (key) => {
    for (const backfill of backfills) await backfill.fillRow(key);
  };
  const isNull = { [column]: null };
  const staysNull = async (key: Key): Promise<boolean> => {
    await fillRow(key);
    const where = { ...keyFields(primaryKey, key), ...isNull } as Where;
    return (await database.query({ tenantId, table, where, select: primaryKey }, call)).rows.length > 0;
  };
  const { position: from } = await database.query({ tenantId, table, select: primaryKey, limit: 1 }, call);
  const watch = database.watch({ tenantId, table, where: isNull }, { from });
  let isOver = false;
  const watching = fillWatched(watch, requirement, fillRow, () => isOver).catch(() => undefined);
  try {
    for (const backfill of backfills) await backfill.fillTable();
    let untilMs: number | undefined;
    for (;;) {
      const error = await attempt(migrating, command);
      if (error === undefined) return;
      const key = error.details['key'] as Row | undefined;
      if (key !== undefined && (await staysNull(keyIn(primaryKey, key)))) throw error;
      untilMs ??= performance.now() + (call.timeoutMs ?? racingMsDefault);
      if (performance.now() >= untilMs) throw key === undefined ? error : outpaced(error, table, column);
      await sleep(pauseMs, call.signal);
    }
  } finally {
    isOver = true;
    watch.close();
    await watching;
  }
}
