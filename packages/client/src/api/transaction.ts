import { commandDefinitions } from '@kimberlite/language/commands';
import { type CommandInput, type CommandResult, mapRecord, type Precondition, type Row } from '@kimberlite/language';
import { isRecord } from '@kimberlite/language/values';
import type { TransactionResult, WriteOptions, WriteResult } from '../calls/call-types.ts';
import { checkCommand } from '../calls/command-guards.ts';
import type { Executor } from '../calls/executor.ts';
import type { Timing } from '../calls/timer-types.ts';
import type { Dated, Fields, Known, Returned, RowInput, WhereInput } from '../calls/typed-rows.ts';
import { checkGuard, commandOptions, type Draft, finishCommand, moveOptions } from '../calls/write-commands.ts';
import type { Chained, MergeSettings, ReturningInput, RowSettings } from '../calls/write-types.ts';
import { invalidOption } from '../driver/call-options.ts';
import type { TableDefinition } from '../schema/define-table.ts';
import { performWrite, TableWrites, type Untyped } from '../schema/table-writes.ts';
import type { TypedTransactionTable } from '../schema/typed-table.ts';
import { KimberliteError } from '../session/failure.ts';
import { type Target, targetOf } from './target.ts';
import { type Convert, convertResult, hasRows } from './write-results.ts';
import { type Expected, withExpected } from '../calls/row-mapping.ts';
import { copyInput, copyMembers } from '../calls/copy-input.ts';

/** A precondition that may hold Dates. */
export interface PreconditionInput extends Omit<Precondition, 'key' | 'where'> {
  /** Every primary key column, and nothing else. */
  readonly key: Dated<Row>;
  /** Conditions on the row's columns, as in a query. */
  readonly where?: WhereInput;
}

/** What a transaction's callback has recorded. */
export interface Recording {
  readonly conditions: object[];
  readonly commands: object[];
  /** The table of each write, by the index of its command. */
  readonly targets: (Target | undefined)[];
  /** For each handle that stands for a result, the index of its command. */
  pending: Map<unknown, number> | null;
  /** The column types that the transaction's typed tables expect the cluster to have. */
  types: Expected | undefined;
  isClosed: boolean;
  /** Whether the callback may be async, as that of `Tenant.transact`. */
  readonly mayAwait: boolean;
}

export const startRecording = (mayAwait: boolean): Recording => ({
  conditions: [],
  commands: [],
  targets: [],
  pending: null,
  types: undefined,
  isClosed: false,
  mayAwait,
});

export function assertOpen({ isClosed, mayAwait }: Recording): void {
  if (!isClosed) return;
  const fix = mayAwait ? 'await all work that uses tx' : 'read first, then build the transaction synchronously';
  throw new KimberliteError(invalidOption(`cannot add to a transaction after its callback has returned; ${fix}`));
}

function addCondition(recording: Recording, condition: object): void {
  assertOpen(recording);
  recording.conditions.push(copyInput(condition));
}

/**
 * Records a transaction's writes to one table. The methods take what those of `Table` take, and can be chained. Nothing
 * is sent until the callback returns.
 */
export class TransactionTable<R extends object = Row> extends TableWrites<
  Untyped<R, RowInput<R> | Dated<R>>,
  'transaction',
  TransactionTable<R>
> {
  private readonly target: Target;
  private readonly recording: Recording;

  constructor(target: Target, recording: Recording) {
    super();
    this.target = target;
    this.recording = recording;
  }

  /** Requires that a row exists before the transaction, or that it satisfies `exists: false`, `version` or `where`. */
  require(key: Fields<R>, condition: Omit<PreconditionInput, 'table' | 'key'> = {}): this {
    const { name: table, mapping } = this.target;
    checkGuard(condition);
    const whole = { ...condition, table, key };
    addCondition(this.recording, mapping?.input(whole) ?? whole);
    if (mapping !== undefined) this.recording.types = mapping.writeTypes(whole, this.recording.types);
    return this;
  }

  override upsert<const Names extends ReturningInput = never>(
    row: Fields<R>,
    options: MergeSettings<Names>,
  ): Chained<TransactionTable<R>, Returned<R, Names>, this>;
  override upsert<const Names extends ReturningInput = never>(
    row: RowInput<R> | Dated<R>,
    options?: RowSettings<Names>,
  ): Chained<TransactionTable<R>, Returned<R, Names>, this>;
  override upsert(row: object, options?: RowSettings<ReturningInput>): unknown {
    return this[performWrite]({ type: 'Upsert', row }, options);
  }

  /**
   * Records a write. If the write will have a result, this returns a new handle, which the callback can return to
   * receive that result after the commit.
   */
  protected [performWrite](draft: Draft, options: object | undefined): unknown {
    const { target, recording } = this;
    assertOpen(recording);
    draft['table'] = target.name;
    const others = moveOptions(draft, options, commandOptions);
    for (const name in others) {
      if (others[name] === undefined) continue;
      throw new KimberliteError(invalidOption(`${name}: is not an option of this write in a transaction; remove it`));
    }
    const command = finishCommand(draft, target.mapping);
    if (target.mapping !== undefined) recording.types = target.mapping.writeTypes(command, recording.types);
    const index = recording.commands.push(copyMembers(command)) - 1;
    recording.targets[index] = target;
    if (command['returning'] === undefined && commandDefinitions[draft.type].rows !== 'many') return this;
    const handle = new TransactionTable(target, recording);
    (recording.pending ??= new Map()).set(handle, index);
    return handle;
  }
}

/** Records a transaction's preconditions and writes. It is valid only inside the callback of `Tenant.transaction`. */
export class TransactionBuilder {
  private readonly recording: Recording;
  private readonly targetOf: (table: string | TableDefinition) => Target;

  constructor(recording: Recording, targetOf: (table: string | TableDefinition) => Target) {
    this.recording = recording;
    this.targetOf = targetOf;
  }

  /**
   * Requires that a row exists, or that it satisfies `exists: false`, `version` or `where`. Otherwise the transaction
   * fails with `PreconditionFailed`.
   * @example
   * tx.require({ table: 'patients', key: { id: 1 }, where: { ward: 2 } });
   */
  require(condition: PreconditionInput): this {
    addCondition(this.recording, condition);
    return this;
  }

  /** Returns a handle that records writes to a defined table of this tenant. */
  table<D extends TableDefinition>(definition: Known<D>): TypedTransactionTable<D>;
  /** Returns an untyped handle that records writes to a table of this tenant. */
  table<R extends object = Row>(table: string): TransactionTable<R>;
  table(table: string | TableDefinition): object {
    return new TransactionTable(this.targetOf(table), this.recording);
  }

  /** Publishes a JSON value to a topic if the transaction commits. */
  publish(topic: string, message: unknown): this {
    return this.add({ type: 'Publish', topic, message });
  }

  /** Sends a JSON value to an inbox if the transaction commits. */
  send(inbox: string, message: unknown): this {
    return this.add({ type: 'Send', inbox, message });
  }

  /** Sets a timer if the transaction commits; see `Tenant.schedule`. A scheduled transaction cannot do this. */
  schedule(timer: string, timing: Timing, build: (tx: TransactionBuilder) => unknown): this {
    const { types, ...command } = scheduleCommand(this.targetOf, timer, timing, build, this.recording.types);
    this.recording.types = types ?? this.recording.types;
    return this.add(command);
  }

  /** Removes a timer, if it exists and the transaction commits. */
  cancel(timer: string): this {
    return this.add({ type: 'Cancel', timer });
  }

  private add(command: object): this {
    assertOpen(this.recording);
    this.recording.commands.push(copyInput(command));
    return this;
  }

  /**
   * Returns the recorded command. The SDK calls this after the callback. Later additions throw, because they would not
   * be sent.
   * @internal
   */
  close(tenantId: number): CommandInput {
    const { recording } = this;
    recording.isClosed = true;
    const { conditions, commands, types } = recording;
    const command: Record<string, unknown> = { type: 'Transaction', tenantId, if: conditions, commands };
    if (types !== undefined) command['types'] = types;
    return command as unknown as CommandInput;
  }
}

/** Replaces the handles that a callback returned with their results. Undefined if it returned anything else. */
export function resolvePending(
  built: unknown,
  { pending }: Pick<Recording, 'pending'>,
  results: readonly unknown[],
): unknown {
  const resultOf = (handle: unknown): unknown => results[pending?.get(handle) ?? -1];
  if (!Array.isArray(built) && !isRecord(built)) return pending === null ? undefined : resultOf(built);
  if (!Object.values(built).every((handle) => pending?.has(handle))) return undefined;
  return Array.isArray(built) ? built.map(resultOf) : mapRecord(built, resultOf);
}

export type TargetOf = (table: string | TableDefinition) => Target;

/** Runs a callback. An async one is refused, because only part of its writes would be sent. */
function record(
  targets: TargetOf,
  build: (tx: TransactionBuilder) => unknown,
  types?: Expected,
): [Recording, built: unknown, TransactionBuilder] {
  const recording = startRecording(false);
  recording.types = types;
  const tx = new TransactionBuilder(recording, targets);
  const built = build(tx);
  recording.isClosed = true;
  if (built instanceof Promise) {
    built.catch(() => undefined);
    const rule = 'the transaction callback must not be async; read first, then build the transaction synchronously';
    throw new KimberliteError(invalidOption(`${rule}, or use transact`));
  }
  return [recording, built, tx];
}

/**
 * Builds a Schedule command without its tenant. The column types that it expects are added to `enclosing`, which holds
 * the expected types of the surrounding transaction.
 */
export function scheduleCommand(
  targets: TargetOf,
  timer: string,
  timing: Timing,
  build: (tx: TransactionBuilder) => unknown,
  enclosing?: Expected,
): { readonly type: string; readonly types?: Expected } {
  const [{ conditions, commands, types }] = record(targets, build, enclosing);
  const command = { ...timing, type: 'Schedule', timer, if: conditions, commands };
  const mistake = checkCommand(command);
  if (mistake !== null) throw new KimberliteError(mistake);
  return withExpected(command, types);
}

type Done = TransactionResult & { readonly returned?: unknown };

/**
 * The part of a recording that is needed to convert its results. If many pending transactions kept whole recordings, V8
 * would allocate later recordings in its old generation, where they keep their contents alive until a full collection.
 * V8 does that only for literals, so this is a class.
 */
class SentWrites {
  declare readonly targets: Recording['targets'];
  declare readonly pending: Recording['pending'];
  /** The commands, kept only for their `returning`. Null if no write has a pending result. */
  declare readonly commands: readonly object[] | null;

  constructor({ targets, pending, commands }: Recording) {
    this.targets = targets.slice();
    this.pending = pending;
    this.commands = pending && commands;
  }
}

/**
 * Sends what `build` records. It is not an async function, which would add a suspended frame to every pending
 * transaction.
 */
export function runTransaction(
  database: Executor,
  tenantId: number,
  build: (tx: TransactionBuilder) => unknown,
  options: WriteOptions | undefined,
): Promise<Done> {
  try {
    const [recording, built, tx] = record((table) => targetOf(database, tenantId, table), build);
    const sent = new SentWrites(recording);
    // Drop a handle that a chain of writes has returned by accident, because it would keep the whole recording in
    // memory.
    const wanted = sent.pending === null && built instanceof TransactionTable ? undefined : built;
    return database.exec(tx.close(tenantId), options).then((done) => withResults(done, wanted, sent, options));
  } catch (error) {
    return Promise.reject(error);
  }
}

/** Adds the results of a committed transaction's commands to its outcome. */
export function withResults(
  done: WriteResult,
  built: unknown,
  recording: SentWrites,
  options: WriteOptions | undefined,
): Done | Promise<Done> {
  const results = resultsOf(done.result);
  if (!results.some(hasRows)) return doneOf(done, results.slice(), built, recording);
  return convertResults(results, recording, options).then((converted) => doneOf(done, converted, built, recording));
}

async function convertResults(
  given: Done['results'],
  { targets, commands }: SentWrites,
  options: WriteOptions | undefined,
): Promise<Done['results']> {
  const results = [...given];
  const known = new Map<unknown, Convert>();
  for (const [i, target] of targets.entries()) {
    const result = results[i];
    if (target !== undefined && result != null)
      results[i] = await convertResult(target, commands?.[i] ?? {}, result, options, known);
  }
  return results;
}

function doneOf(done: WriteResult, results: Done['results'], built: unknown, recording: SentWrites): Done {
  const { position, timestamp, op, isReplay, result } = done;
  const returned = resolvePending(built, recording, results);
  const whole = { position, timestamp, op, isReplay, result, results } as Done;
  return returned === undefined ? whole : Object.assign(whole, { returned });
}

/** The results of a transaction's commands, in their order; null where one gives none. */
function resultsOf(result: unknown): readonly (CommandResult | null)[] {
  if (typeof result === 'object' && result !== null && 'results' in result && Array.isArray(result.results)) {
    return result.results as readonly (CommandResult | null)[];
  }
  throw new TypeError('internal error: the transaction reply has no results');
}
