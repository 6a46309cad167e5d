import { createHash } from 'node:crypto';
import { holdTimersQuery, isRecord, transactionPartsMax, unpackStored } from '@kimberlite/kernel';
import { ask, counted, fail, type QueryDocument, type Reader, reportOf, schemaOf } from '@kimberlite/tooling';
import { toJson } from '@kimberlite/wire';
import type { Spool } from '../spool.ts';
import { impliedOrigin, mapVersions, mayStartActions, noVersion, timerKeyPrefix } from '../timer-batch.ts';
import { startedActions } from './export-actions.ts';
import { jsonLines } from './json-lines.ts';
import type { Schema } from './schema-commands.ts';
import type { SpooledTimers } from './sink.ts';
import { snapshotPage } from './snapshot.ts';

// Timers and started actions end an export's file, but are read first: a node holds their snapshot only while it is
// being read.

type Row = Readonly<Record<string, unknown>>;

/** Timers per query. Each page sorts all of the tenant's timers, so pages are as large as they can be. */
const pageTimers = 10_000;
/** Characters of JSON after which a batch ends. With one more timer of any size, it still fits a request. */
const batchLengthMax = 131_072;
/**
 * The most attempts at reading the timers from a snapshot. A failover discards the snapshot, and so costs one attempt.
 */
const attemptsMax = 3;
/** The columns that nodes show from protocol version 6, and those that they show from 7. */
const laterColumns = [['failedDueAt', 'failedTransaction', 'lastErrorPart', 'origin', 'scheduledAt'], ['rejected']];
/** The most timers that a warning lists by name. */
const namedMax = 5;

export interface TimerOptions {
  /** Whether to export the timers. With `count`, they are left out and only their number is reported. */
  readonly extent: 'all' | 'count' | 'none';
  readonly snapshot: boolean | undefined;
}

export interface ExportedTimers {
  /** The position at which to read the rows. */
  readonly position: number;
  readonly timers: SpooledTimers;
  /**
   * The tenants that have timers or started actions in the export. Their quotas are written after those, which may
   * exceed the quotas.
   */
  readonly withTimers: ReadonlySet<number>;
  readonly notes: readonly string[];
}

const tenantIdsOf = ({ tenants }: Schema): readonly number[] =>
  tenants.filter(({ type }) => type === 'CreateTenant').map(({ tenantId }) => Number(tenantId));

const ofOlderRelease =
  'the nodes run a release that cannot show what a timer does. Upgrade them, or take a backup and export from it with --backup';

/** Writes the pending and failed timers of the schema's tenants to the start of the spool. */
export async function spoolTimers(
  reader: Reader,
  schema: Schema,
  spool: Spool,
  { extent, snapshot }: TimerOptions,
): Promise<ExportedTimers> {
  const [first] = tenantIdsOf(schema);
  if (extent === 'none' || first === undefined) return withoutTimers(schema, 0, []);
  if (extent === 'count') return leaveOut(reader, schema, 'only an export of all tables includes timers');
  for (let attempt = 1; ; attempt++) {
    try {
      const { position } = await ask(reader, holdTimersQuery(first));
      const isLost = attempt > attemptsMax;
      const read = new TimerExport(reader, schema, spool, snapshot === false || isLost ? undefined : position);
      if (isLost) read.notes.push(snapshotLeft);
      return await read.run(position);
    } catch (error) {
      const { code } = reportOf(error);
      if (code === 'ColumnNotFound' || code === 'InvalidCommand') return leaveOut(reader, schema, ofOlderRelease);
      if (code !== 'SnapshotLost' || (attempt === attemptsMax && snapshot === true)) throw error;
    }
  }
}

const snapshotLeft =
  'Warning: the cluster kept losing its snapshot of the timers. They are newer than the rows, so an import can miss runs. Pass --snapshot to fail instead.';
const snapshotFix = 'Retry once the cluster has a stable primary, or take a backup and export from it with --backup.';

const withoutTimers = ({ position }: Schema, leftOut: number, notes: readonly string[]): ExportedTimers => ({
  position,
  timers: { bytes: 0, count: 0, leftOut },
  withTimers: new Set(),
  notes,
});

async function leaveOut(reader: Reader, schema: Schema, reason: string): Promise<ExportedTimers> {
  const counts = tenantIdsOf(schema).map((tenantId) =>
    ask(reader, { tenantId, table: '$timers', where: { state: 'pending' }, aggregates: { timers: 'count' } }).then(
      ({ rows }) => Number(rows[0]?.['timers'] ?? 0),
      (error: unknown) => {
        // The first release has no timers.
        if (reportOf(error).code === 'InvalidCommand') return 0;
        throw error;
      },
    ),
  );
  const total = (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
  const notes = total === 0 ? [] : [`Warning: the export leaves out ${counted(total, 'pending timer')}: ${reason}.`];
  return withoutTimers(schema, total, notes);
}

/** A timer that has ended with a rejection has no work left, if that does not count as a failure. */
const workOf = (row: Row): unknown =>
  row['transaction'] ?? (row['rejected'] === true ? null : row['failedTransaction']) ?? null;

/**
 * Converts a row of `$timers` to a Schedule command for a transaction. A cron job's schedule needs no field, because it
 * is stored inside `call`.
 */
function scheduleOf(row: Row): Row {
  const { timer, dueAt, everyMs, failedDueAt, lastError: error, lastErrorPart: failedPart, origin, scheduledAt } = row;
  const stored = unpackStored(Buffer.from(String(workOf(row)), 'base64'));
  const work = stored.ok ? toJson(stored.value) : null;
  if (!isRecord(work))
    throw fail('TimerUnreadable', `The timer "${String(timer)}" is damaged.`, 'Cancel it, and retry.');
  const { call, if: conditions, commands } = work as { call?: Row; if?: readonly Row[]; commands?: readonly Row[] };
  const needsOrigin =
    origin !== undefined && mayStartActions(work) && (origin === null || origin !== impliedOrigin(timer));
  // A timer that is being retried is exported as due.
  const hasFailed = failedDueAt != null && failedDueAt !== dueAt && row['rejected'] !== true;
  return {
    type: 'Schedule',
    timer,
    at: dueAt ?? failedDueAt,
    // Keep `origin` or `scheduledAt`, so that the actions which the timer starts get the same ids in the old and the
    // new cluster.
    ...(needsOrigin && (origin === null ? { scheduledAt } : { origin })),
    ...(hasFailed && { failed: { dueAt: failedDueAt, error, ...(failedPart !== null && { part: failedPart }) } }),
    ...(everyMs !== null && { everyMs }),
    ...(call && { call }),
    ...(conditions?.length && { if: conditions }),
    ...(commands && { commands: commands.map(({ tenantId: _, ...part }) => part) }),
  };
}

const tablesOf = (schedule: Row): readonly unknown[] =>
  [schedule['if'] ?? [], schedule['commands'] ?? []].flat().flatMap((part) => (part as Row)['table'] ?? []);

/** Counts timers for a warning, and keeps the first names. */
class Names {
  count = 0;
  private readonly first: string[] = [];

  add(tenantId: number, timer: unknown): void {
    if (this.count++ < namedMax) this.first.push(`${JSON.stringify(timer)} of tenant ${tenantId}`);
  }

  toString(): string {
    return `${counted(this.count, 'timer')} (${this.first.join(', ')}${this.count > namedMax ? ', ...' : ''})`;
  }
}

/** One reading of all timers. */
class TimerExport {
  readonly notes: string[] = [];
  private readonly reader: Reader;
  private readonly schema: Schema;
  private readonly spool: Spool;
  private readonly at: number | undefined;
  /** By tenant and table. */
  private readonly primaryKeys: ReadonlyMap<string, readonly string[]>;
  private readonly withTimers = new Set<number>();
  private readonly withoutTable = new Names();
  private readonly withoutFunction = new Names();
  private bytes = 0;
  private count = 0;
  private actions = 0;
  /** How many of the lists in `laterColumns` the cluster may have. */
  private laterLists = laterColumns.length;

  constructor(reader: Reader, schema: Schema, spool: Spool, at: number | undefined) {
    this.reader = reader;
    this.schema = schema;
    this.spool = spool;
    this.at = at;
    this.primaryKeys = new Map(
      schema.tables.map(({ tenantId, table, create }) => [`${tenantId}/${table}`, schemaOf(create).primaryKey]),
    );
  }

  async run(position: number): Promise<ExportedTimers> {
    const { schema, notes, withTimers, withoutTable, withoutFunction } = this;
    for (const tenantId of tenantIdsOf(schema)) {
      // Write actions before timers, because a timer that is due on import may cancel or retry an action.
      this.actions += await this.writeBatches(
        tenantId,
        position,
        startedActions((query) => this.read(query), tenantId, this.at !== undefined),
      );
      this.count += await this.writeBatches(tenantId, position, this.schedules(tenantId));
    }
    const settings = [...schema.tenants, ...schema.tables.flatMap(({ closing = [] }) => closing)];
    this.write(settings.filter(({ type, tenantId }) => type === 'SetQuota' && withTimers.has(Number(tenantId))));
    if (withoutTable.count > 0) {
      notes.push(`Warning: the export leaves out ${withoutTable} that would fail, because a table has been dropped.`);
    }
    if (withoutFunction.count > 0) {
      notes.push(
        `Warning: ${withoutFunction} missed a run because the cluster lacks the function. If it is a fork, export from its backup with --backup instead.`,
      );
    }
    return {
      position,
      timers: { bytes: this.bytes, count: this.count, actions: this.actions, leftOut: withoutTable.count },
      withTimers,
      notes,
    };
  }

  private write(commands: readonly Row[]): void {
    this.bytes = this.spool.write(jsonLines(commands), this.bytes);
  }

  private read(query: object): Promise<QueryDocument> {
    return this.at === undefined ? ask(this.reader, query) : snapshotPage(this.reader, query, this.at, snapshotFix);
  }

  private async readTimers(query: Row & { readonly select: readonly string[] }): Promise<QueryDocument> {
    for (; ; this.laterLists--) {
      const select = [...query.select, ...laterColumns.slice(0, this.laterLists).flat()];
      try {
        return await this.read({ ...query, select });
      } catch (error) {
        if (this.laterLists === 0 || reportOf(error).code !== 'ColumnNotFound') throw error;
      }
    }
  }

  private async *schedules(tenantId: number): AsyncGenerator<readonly Row[]> {
    const query = {
      tenantId,
      table: '$timers',
      where: { or: [{ state: 'pending' }, { state: 'failed' }] },
      select: ['timer', 'dueAt', 'everyMs', 'lastRunAt', 'lastError', 'transaction'],
      // Sort by due time only in a snapshot. Without one, a repeating timer would move to a later page and be read
      // again.
      ...(this.at !== undefined && { orderBy: ['dueAt'] }),
      limit: pageTimers,
    };
    let cursor: string | undefined;
    do {
      const page = await this.readTimers({ ...query, cursor });
      cursor = page.cursor;
      const schedules: Promise<Row>[] = [];
      for (const row of page.rows) {
        // A timer that is being retried needs no warning. It keeps its due time, so its run is exported.
        const isRetried = row['dueAt'] !== null && Number(row['lastRunAt']) >= Number(row['dueAt']);
        if (row['lastError'] === 'FunctionNotFound' && !isRetried) this.withoutFunction.add(tenantId, row['timer']);
        if (workOf(row) === null) continue;
        const schedule = scheduleOf(row);
        if (tablesOf(schedule).every((table) => this.primaryKeys.has(`${tenantId}/${String(table)}`))) {
          schedules.push(mapVersions(schedule, (version, part) => this.portableVersion(tenantId, version, part)));
        } else this.withoutTable.add(tenantId, row['timer']);
      }
      yield await Promise.all(schedules);
    } while (cursor !== undefined);
  }

  /**
   * Translates a row version that a timer requires: to `{ ofRow }` if the row still has that version, and otherwise to
   * `noVersion`, which cannot match by chance in another cluster.
   */
  private async portableVersion(tenantId: number, version: unknown, { table, key, row }: Row): Promise<unknown> {
    if (version === 0) return version;
    const given = (key ?? row) as Row;
    const names = this.primaryKeys.get(`${tenantId}/${String(table)}`) ?? [];
    if (!names.every((name) => name in given)) return noVersion;
    const ofRow = Object.fromEntries(names.map((name) => [name, given[name]]));
    try {
      const { rows } = await this.read({ tenantId, table, where: ofRow, select: ['$version'] });
      return rows[0]?.['$version'] === version ? { ofRow } : noVersion;
    } catch (error) {
      // An invalid key matches no row. A timer can hold such a key, because its columns are checked only when it fires.
      if (['TypeMismatch', 'InvalidCommand'].includes(reportOf(error).code)) return noVersion;
      throw error;
    }
  }

  /**
   * Groups a tenant's timer or action commands into batches, and writes them to the spool. Returns the number of
   * commands.
   */
  private async writeBatches(
    tenantId: number,
    position: number,
    pages: AsyncIterable<readonly Row[]>,
  ): Promise<number> {
    let count = 0;
    let commands: Row[] = [];
    let length = 0;
    const endBatch = (): void => {
      if (commands.length === 0) return;
      const hash = createHash('sha256')
        .update(JSON.stringify([position, commands]))
        .digest('hex')
        .slice(0, 32);
      this.write([{ type: 'Transaction', tenantId, idempotencyId: timerKeyPrefix + hash, commands }]);
      count += commands.length;
      this.withTimers.add(tenantId);
      [commands, length] = [[], 0];
    };
    for await (const page of pages) {
      for (const schedule of page) {
        commands.push(schedule);
        length += JSON.stringify(schedule).length;
        if (commands.length === transactionPartsMax || length > batchLengthMax) endBatch();
      }
    }
    endBatch();
    return count;
  }
}
