import { err, ok, type Result } from '@kimberlite/base';
import type { ChangeFilter, CommandInput, Nulls, Query, QueryInput, Quotas, Row } from '@kimberlite/language';
import {
  encodeCommand,
  encodeQuery,
  type TypedAnswer,
  validate,
  validateQuery,
  type WatchedChange,
} from '@kimberlite/wire/client';
import { awaitTimestamp } from '../calls/await-timestamp.ts';
import type { ExecResult, QueryResult, ReadOptions, WriteOptions, WriteResult } from '../calls/call-types.ts';
import { checkCommand, checkWriteOptions } from '../calls/command-guards.ts';
import { type Conversion, convertInput, untyped, withNulls } from '../calls/convert-input.ts';
import type { Executor } from '../calls/executor.ts';
import { internals } from '../calls/internals.ts';
import { answerOf, levelOf, withBigints } from '../calls/read-results.ts';
import { replyShare, returnsFrom } from '../calls/reply-share.ts';
import { type ConvertChange, type RowMapping, withExpected } from '../calls/row-mapping.ts';
import { retryableWithKey } from '../calls/retryable.ts';
import { routedTenant } from '../calls/routed-tenant.ts';
import { execSchemaCommand } from '../calls/schema-commands.ts';
import type { CreateOptions, DropOptions, SchemaResult } from '../calls/write-types.ts';
import { type CallOptions, invalidOption, isSignal } from '../driver/call-options.ts';
import { orThrow } from '../driver/driver.ts';
import { type TableDriver, withId } from '../driver/table-driver.ts';
import { type CallFailure, KimberliteError } from '../session/failure.ts';
import { rejection } from '../session/rejection.ts';
import type { CallResult } from '../session/session-types.ts';
import { type ClusterStatus, statusWith } from '../status/status.ts';
import {
  type InternalWatchOptions,
  onAltered,
  withTypes,
  type RowChange,
  type Subscription,
  Watch,
  type WatchOptions,
} from '../watch/watch.ts';
import { type Ask, beginWatch, tableNow } from './begin-watch.ts';
import { Tenant } from './tenant.ts';

/**
 * A client of a cluster, returned by `connect`. It reconnects and follows failovers automatically.
 *
 * Share one instance across your application. Calls take effect in the order issued, even if you do not await them. A
 * failed call rejects with a {@link KimberliteError}.
 */
export class Database implements Executor {
  private readonly driver: TableDriver;
  private readonly ints: 'auto' | 'bigint';
  private readonly conversion: Conversion;

  constructor(driver: TableDriver, ints: 'auto' | 'bigint', nulls: Nulls = 'lowest') {
    this.driver = driver;
    this.ints = ints;
    this.conversion = { ...untyped, isSql: nulls === 'sql' };
    internals.set(this, {
      driver,
      ints,
      nulls,
      watch: (...args) => this.openWatch(...args),
      subscribe: (...args) => this.subscribe(...args),
      encodeLive: (query) => encodeQuery(validQuery(convertInput(query, this.conversion))),
      rowsOf: (answer) => this.rowsOf(answer),
    });
  }

  /**
   * A custom tag keeps Vue from wrapping this object in a proxy, which would not be found in the `internals` map.
   * @internal
   */
  get [Symbol.toStringTag](): string {
    return 'Database';
  }

  /**
   * Executes one raw command, and rejects if it fails.
   * @example
   * await db.exec({ type: 'Insert', tenantId: 1, table: 'patients', row: { id: 1, name: 'Ada' } });
   */
  exec(command: CommandInput, options?: WriteOptions): Promise<WriteResult>;
  /**
   * Executes raw commands in order and returns one result for each. A failure does not stop or undo the other commands;
   * use {@link Tenant.transaction} for atomic changes.
   */
  exec(commands: readonly CommandInput[], options?: CallOptions): Promise<readonly ExecResult[]>;
  exec(
    commands: CommandInput | readonly CommandInput[],
    options: WriteOptions = {},
  ): Promise<WriteResult | readonly ExecResult[]> {
    if (isList(commands)) return this.execAll(commands, options);
    // Not an async function, which would add a suspended frame to every pending write.
    try {
      return this.submit(commands, options).then(writeResult);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  private async execAll(commands: readonly CommandInput[], options: WriteOptions): Promise<readonly ExecResult[]> {
    if (options.idempotencyKey !== undefined) {
      // Refuse one key for a whole list: all commands would share it, and only the first would take effect.
      const rule = 'applies to a single command; in a list, give each command its own idempotencyId';
      throw new KimberliteError(invalidOption(`idempotencyKey: ${rule}`));
    }
    // All are issued in order in this event-loop iteration, so they are batched.
    const results = await Promise.all(commands.map((command) => this.submit(command, options)));
    return results.map((result) => {
      if (result.type === 'failure') return { ok: false, error: new KimberliteError(result.failure) };
      return { ok: true, ...writeResult(result) };
    });
  }

  /**
   * Runs a raw query on a table, projection or system table, and returns one page of rows.
   * @example
   * const { rows } = await db.query({ tenantId: 0, table: '$tenants' });
   */
  query(query: QueryInput, options: ReadOptions = {}): Promise<QueryResult> {
    return this.ask(query, options, false, this.conversion);
  }

  private async ask(
    query: QueryInput,
    options: ReadOptions,
    isBarrier: boolean,
    conversion: Conversion,
  ): Promise<QueryResult> {
    const converted = convertInput(query, conversion);
    let packed = this.driver.encodeShortQuery(converted);
    // If the short encoding has succeeded, `at` is already in normal form. Otherwise validation normalizes it.
    let at = packed === null ? undefined : (converted as Query).at;
    if (packed === null) {
      const valid = validQuery(converted);
      packed = this.driver.encodeShortQuery(valid) ?? encodeQuery(valid);
      at = valid.at;
    }
    const { tenantId } = converted as Query;
    const isOfTime = at !== undefined && 'timestamp' in at;
    const level = levelOf(options.consistency);
    const askOnce = (): Promise<CallResult> => this.driver.query(packed, level, options, tenantId, isBarrier);
    const { answer, staleForUs } = answerOf(await (isOfTime ? awaitTimestamp(askOnce) : askOnce()));
    const { cursor, position, timestamp, plan } = answer;
    const found: { -readonly [K in keyof QueryResult]: QueryResult[K] } = {
      rows: this.rowsOf(answer),
      position,
      timestamp,
    };
    if (cursor !== undefined) found.cursor = cursor;
    if (plan !== undefined) found.plan = plan;
    if (options.consistency === 'local') found.staleForUs = staleForUs;
    return found;
  }

  private rowsOf({ rows, types, related }: TypedAnswer): readonly Row[] {
    return this.ints === 'bigint' ? rows.map((row) => withBigints(row, types, related)) : rows;
  }

  /**
   * Watches the committed changes that match a raw filter. `Table.watch` and {@link Tenant.watch} build the filter for
   * you.
   */
  watch(filter: ChangeFilter, options: WatchOptions = {}): Watch {
    return this.openWatch(filter, options);
  }

  private follow<R, Item>(
    filter: () => ChangeFilter,
    { from, signal, [onAltered]: altered }: InternalWatchOptions,
    show: (change: WatchedChange) => Item,
    prepare?: (ask: Ask) => Promise<void>,
  ): Watch<R, Item> {
    const ask = (query: Query, isBarrier = false): Promise<QueryResult> =>
      this.ask(query, { signal, timeoutMs: isBarrier ? barrierMs : beginMs }, isBarrier, untyped);
    const begun = beginWatch(this.driver, ask, filter, from);
    const start = prepare === undefined ? begun : begun.then((ready) => prepare(ask).then(() => ready));
    // Leave out an invalid signal here. The watch's first query reports it as an error.
    return new Watch(start, show, isSignal(signal) ? signal : undefined, altered);
  }

  private subscribe<M>(filter: ChangeFilter, options: WatchOptions = {}): Subscription<M> {
    return this.follow(
      () => filter,
      options,
      ({ after, position, timestamp }) => ({ message: after?.['message'] as M, position, timestamp }),
    );
  }

  private openWatch(filter: ChangeFilter, options: InternalWatchOptions, mapping?: RowMapping): Watch {
    const converted = (): ChangeFilter =>
      withExpected(
        withNulls(convertInput(mapping?.input(filter) ?? filter, this.conversion)),
        filter.where && mapping?.writeTypes(filter),
      );
    // Do not convert rows for the watch of a live query. It ignores them, and the conversion could fail on a column
    // that the query does not select.
    const typed = options[onAltered] === undefined ? mapping : undefined;
    let output: ConvertChange = (change) => {
      if (this.ints !== 'bigint') return change;
      const { before, after, types } = change;
      return { before: before && withBigints(before, types), after: after && withBigints(after, types) };
    };
    const prepare =
      typed &&
      (async (ask: Ask): Promise<void> => {
        output = typed.changes(await tableNow(ask, filter, this.driver.acceptsTypes));
      });
    const show = (watched: WatchedChange): RowChange => {
      const { position, timestamp, session, table, change, types } = watched;
      const { before, after } = output(watched);
      const shown = { position, timestamp, session, table, change, before, after };
      return options[withTypes] === true ? Object.assign(shown, { types }) : shown;
    };
    return this.follow(converted, options, show, prepare);
  }

  /**
   * Creates a tenant: a namespace for tables, with its own quotas. An omitted quota is unlimited.
   * @throws `TenantAlreadyExists` if the id is taken.
   */
  createTenant(
    tenant: { readonly tenantId: number; readonly name: string } & Quotas,
    options?: CreateOptions,
  ): Promise<SchemaResult> {
    return execSchemaCommand(this, { type: 'CreateTenant', ...tenant }, options);
  }

  /**
   * Deletes a tenant and all its data.
   * @throws `TenantNotFound` if it does not exist.
   */
  deleteTenant(tenantId: number, options?: DropOptions): Promise<SchemaResult> {
    return execSchemaCommand(this, { type: 'DeleteTenant', tenantId }, options);
  }

  /** Returns a handle for a tenant, without checking that it exists. */
  tenant(tenantId: number): Tenant {
    return new Tenant(this, tenantId);
  }

  /**
   * Returns the status of every replica, including unreachable ones.
   * @param options `timeoutMs` is the time allowed for each endpoint, 1000 ms by default.
   */
  status(options: { readonly timeoutMs?: number } = {}): Promise<ClusterStatus> {
    return statusWith(this.driver.access, this.driver.look().endpoints, options.timeoutMs);
  }

  /**
   * Closes the connections and ends all watches. Pending calls fail with `Closed`; a write that was already sent may
   * have the outcome `unknown`.
   */
  close(): Promise<void> {
    return this.driver.close();
  }

  /** Closes the client at the end of an `await using` scope. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private submit(input: CommandInput, options: WriteOptions): Promise<CallResult> {
    const mistake = checkWriteOptions(options, input) ?? checkCommand(options) ?? checkCommand(input);
    if (mistake !== null) return Promise.resolve({ type: 'failure', failure: mistake });
    const { idempotencyKey } = options;
    // Try to encode the input directly. With SQL's null rules, that is not allowed for a command with conditions,
    // because `encode` must rewrite them first.
    let packed = this.driver.encodeShort(input, idempotencyKey, !this.conversion.isSql);
    if (packed === null) {
      const encoded = this.encode(idempotencyKey === undefined ? input : withId(input, idempotencyKey));
      if (!encoded.ok) return Promise.resolve({ type: 'failure', failure: encoded.error });
      packed = encoded.value;
    }
    const share = replyShare(input);
    const { tenantId } = input as { readonly tenantId?: number };
    const table = share > 0 ? returnsFrom(input) : undefined;
    const sent = this.driver.command(packed, options, share, table, tenantId, routedTenant(input));
    const hasId = idempotencyKey !== undefined || ('idempotencyId' in input && input.idempotencyId !== undefined);
    return hasId ? sent.then(retryableWithKey) : sent;
  }

  /**
   * Converts, validates and encodes a command that could not be encoded directly, such as one with a Date. Returns a
   * failure if it is invalid.
   */
  private encode(command: object): Result<Uint8Array, CallFailure> {
    try {
      const valid = validate(convertInput(command, this.conversion));
      if (!valid.ok) return err(rejection(valid.error));
      return ok(this.driver.encodeShort(valid.value) ?? encodeCommand(valid.value));
    } catch (error) {
      if (!(error instanceof KimberliteError)) throw error;
      return err({ ...invalidOption(error.message), code: error.code, details: error.details });
    }
  }
}

/** The timeout of the queries that start a watch. It outlasts a failover, even if the client's own timeout does not. */
const beginMs = 30_000;
/** The timeout of a query that later writes wait for. It is half of their default timeout. */
const barrierMs = 15_000;

const isList = (value: CommandInput | readonly CommandInput[]): value is readonly CommandInput[] =>
  Array.isArray(value);

function validQuery(query: unknown): Query {
  const valid = validateQuery(query);
  if (!valid.ok) throw new KimberliteError(rejection(valid.error));
  return valid.value;
}

function writeResult(result: CallResult): WriteResult {
  const settled = orThrow(result);
  if (settled.type !== 'outcome') throw new TypeError('internal error: expected a command outcome');
  const { position, timestamp, op, isReplay, result: value } = settled.outcome;
  return value === undefined
    ? { position, timestamp, op, isReplay }
    : { position, timestamp, op, isReplay, result: value };
}
