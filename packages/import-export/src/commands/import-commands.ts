import { createHash } from 'node:crypto';
import { isObject } from '@kimberlite/base/internal';
import { type Database, type Derived, isBuilding, untilBuilt } from '@kimberlite/client';
import {
  CliFailure,
  type Endpoints,
  type ExecRow,
  executeOne,
  fail,
  graceAfter,
  grantOf,
  isAccessCode,
  onInterrupt,
  type Reader,
  type Reporter,
  reportOf,
  scopedReader,
  withClient,
} from '@kimberlite/tooling';
import { parseJson } from '@kimberlite/wire';
import { isCommand } from '../files/json-source.ts';
import { notText, textOf } from '../files/text.ts';
import { WaitingRows } from '../references/waiting-rows.ts';
import { Tally } from '../rows/value-failure.ts';
import { isTimerBatch, type TimerBatch } from '../timer-batch.ts';
import type { TimeFlags } from '../values/timestamps.ts';
import { alterTable, checksRows } from './alter-table.ts';
import { CarryOverImport, type RevocationOptions } from './carry-over.ts';
import type { CommandFile } from './command-file.ts';
import { commandCount, derivedOf, isOfType, type Item, itemsOf, setsOnlyExpiry, tenantOf } from './command-items.ts';
import { CommandTimestamps } from './command-timestamps.ts';
import { createTenant } from './create-tenant.ts';
import { definitionConflict } from './definition-conflict.ts';
import { FileTables } from './file-tables.ts';
import { TimerImport } from './import-timers.ts';
import { createWithPartialFolding, partialFoldingNote, rebuildWithPartialFolding } from './partial-folding.ts';
import { WorkPause } from './work-pause.ts';

/** The most commands in flight at once. They still take effect in order. */
const inFlightMax = 1_024;
/** Lines between two updates of the progress file. */
const keepEvery = 8_192;
/** Rejections that an import accepts: an existing object stays as it is. */
const alreadyThere: ReadonlySet<string> = new Set([
  'TenantAlreadyExists',
  'TableAlreadyExists',
  'IndexAlreadyExists',
  'ConstraintAlreadyExists',
]);
const definitions = ['CreateTable', 'CreateIndex', 'CreateProjection'];
const stillHeld = 'Warning: timers and actions may stay held until you resume, or run `kimberlite work release`.';
const rowsFix = 'If the file holds plain rows, such as CSV, name their table with --table.';

/** Identifies a line by its content, because a correction above it may change its number. */
const hashOf = (line: Uint8Array): string => createHash('sha256').update(line).digest('base64');

export interface ImportCommandsOptions {
  readonly endpoints: Endpoints;
  readonly flags: TimeFlags & { readonly hold?: boolean };
  readonly reporter: Reporter;
  readonly revocations?: RevocationOptions;
}

export interface LeftOut {
  readonly tenantId: number;
  readonly table: string;
  readonly reference: string;
  readonly parent: string;
}

export interface CommandsResult {
  /** The numbers of lines and of commands that are applied, including those of an earlier run that this one resumed. */
  readonly lines: number;
  readonly commands: number;
  /** Commands of this run that were skipped because their tenant, table, index or constraints existed. */
  readonly alreadyThere: number;
  /** References that this run did not add, because the table that they refer to does not exist. */
  readonly referencesLeftOut: readonly LeftOut[];
  /** Timers that this run set, and those that it skipped because an earlier run had set them. */
  readonly timers: number;
  readonly timersSetBefore: number;
  /** Started actions that this run stored. */
  readonly actions: number;
}

/** Submits the commands of a file in order. */
export async function importCommands(
  source: CommandFile,
  { endpoints, flags, reporter, revocations }: ImportCommandsOptions,
): Promise<CommandsResult> {
  const abort = new AbortController();
  const release = onInterrupt(() => abort.abort());
  const carried = new CarryOverImport(grantOf(endpoints), reporter, revocations);
  const running = new Import(source, reporter, carried);
  try {
    await withClient(endpoints, async (client) => {
      await running.run(client, { endpoints, flags }, abort.signal);
      await running.awaitBuilds(client, abort.signal, 'all lines');
    });
    source.finish();
  } catch (error) {
    // Save the progress only if the file holds commands. A file of plain rows, given without --table by mistake, leaves
    // nothing to resume.
    if (running.hasCommands) running.keep();
    throw error;
  } finally {
    release();
    reporter.endProgress();
    carried.report();
    const { rounded } = running;
    if (rounded.first !== null) reporter.note(`Rounded ${rounded.describe('time', 'to microseconds')}.`);
  }
  return {
    lines: running.done,
    commands: running.commands,
    alreadyThere: running.there,
    referencesLeftOut: running.referencesLeftOut,
    timers: running.timers?.set ?? 0,
    timersSetBefore: running.timers?.setBefore ?? 0,
    actions: running.timers?.actions ?? 0,
  };
}

/** An item whose command is in flight. */
interface Waiting {
  readonly item: Item;
  readonly row: Promise<ExecRow>;
  /** The id of the tenant that it creates, if any. */
  readonly makes: unknown;
}

/**
 * Submits a command that creates a table, index or projection. If the name exists with an incompatible definition, the
 * result is `DefinitionConflict`, which stops the import.
 */
async function define(client: Database, command: unknown, options: { readonly signal: AbortSignal }): Promise<ExecRow> {
  const row = await executeOne(client, command, options);
  if (row.ok || !alreadyThere.has(row.error.code)) return row;
  const reader: Reader = { query: (query) => client.query(query, options) };
  try {
    const message = await definitionConflict(reader, command);
    return message === null ? row : { ok: false, error: { ...row.error, code: 'DefinitionConflict', message } };
  } catch (error) {
    return { ok: false, error: reportOf(error) };
  }
}

/** The connection of an import, and the rows that wait for their parents. */
interface Session {
  readonly hold: boolean;
  readonly client: Database;
  /** Lists only the tables that the token covers. */
  readonly catalogue: Reader;
  readonly signal: AbortSignal;
  /** Aborts shortly after `signal`. */
  readonly options: { readonly signal: AbortSignal };
  readonly orphans: WaitingRows;
}

function explainFailedBuild(error: unknown, imported: string): never {
  const { message, ...report } = reportOf(error);
  const start = imported.charAt(0).toUpperCase() + imported.slice(1);
  throw new CliFailure({ ...report, message: `${start} were imported, but ${message}.` });
}

/** Keeps a window of commands in flight, and counts the leading lines that are fully applied. */
class Import {
  done: number;
  there = 0;
  /** Commands read so far, including those that an earlier run applied. */
  commands = 0;
  /** Whether the file has shown that it holds commands. */
  hasCommands: boolean;
  readonly building: Derived[];
  readonly rounded = new Tally();
  readonly referencesLeftOut: LeftOut[] = [];
  /** Null before the file's first timer. */
  timers: TimerImport | null = null;
  private readonly source: CommandFile;
  private readonly reporter: Reporter;
  private readonly carried: CarryOverImport;
  private readonly pause: WorkPause;
  private readonly tables: FileTables;
  private readonly tenantsThere: Set<unknown>;
  private readonly ahead: string[];
  private readonly waiting: Waiting[] = [];
  /** Hashes of the applied commands of the line after `done`. */
  private partOfLine: string[] = [];
  private keptAt = 0;
  /**
   * The last line whose commands have results. `done` lags behind it while rows wait for their parents, or timers that
   * are due soon wait for the remaining timers.
   */
  private settled = 0;
  /** Whether a row whose parent may be missing was submitted since the last `writeOrphans`. */
  private mayHaveOrphans = false;
  private orphans: WaitingRows | null = null;
  /** Whether the last command was a batch of timers. */
  private isAmongTimers = false;

  constructor(source: CommandFile, reporter: Reporter, carried: CarryOverImport) {
    this.source = source;
    this.carried = carried;
    this.done = source.from.lines;
    this.hasCommands = this.done > 0;
    this.tenantsThere = new Set(source.from.tenantsThere);
    this.ahead = [...source.from.ahead];
    this.building = [...source.from.building];
    this.tables = new FileTables(source.from.tables);
    this.reporter = reporter;
    this.pause = new WorkPause(source.from.paused ?? [], reporter, () => this.keep());
  }

  async run(
    client: Database,
    { endpoints, flags }: Omit<ImportCommandsOptions, 'reporter'>,
    signal: AbortSignal,
  ): Promise<void> {
    const options = { signal: graceAfter(signal) };
    const reader: Reader = { query: (query) => client.query(query, options) };
    const timestamps = new CommandTimestamps(reader, flags, this.rounded);
    const orphans = new WaitingRows({ client, linksOf: (...table) => this.tables.linksOf(...table), ...options });
    const session = {
      client,
      catalogue: scopedReader(reader, grantOf(endpoints)),
      signal,
      options,
      orphans,
      hold: flags.hold === true,
    };
    this.orphans = orphans;
    // With --hold, forget which tenants' timers an earlier run has paused. This run then does not release them, and
    // they stay paused until the operator does.
    if (session.hold) this.pause.tenants.clear();
    try {
      for await (const { number, bytes } of this.source.lines()) {
        this.commands += commandCount(bytes);
        if (number <= this.source.from.lines) continue;
        // A progress file from an earlier release names an array by its whole line.
        const isSent = this.ahead.length > 0 && this.ahead.includes(hashOf(bytes));
        for (const item of itemsOf(number, bytes, isSent ? undefined : await this.parse(bytes, number))) {
          this.checkIsCommand(item);
          if (signal.aborted) {
            await this.settle(0);
            throw this.interrupted();
          }
          await this.submit(session, { ...item, command: await timestamps.rewrite(item.command, number) });
        }
      }
      await this.writeOrphans(session);
      await this.setDueTimers(session);
      await this.pause.release(session);
    } catch (error) {
      // Release the paused timers and actions after a failure too, because the import may never be resumed, and the
      // tenant may be in use.
      await this.pause.release(session).catch(() => this.reporter.note(stillHeld));
      throw error;
    } finally {
      this.timers?.close();
      // Wait for the commands in flight even after an unreadable line, because a resume must know which of them were
      // applied.
      await this.settle(0).finally(() => orphans.close());
    }
  }

  private checkIsCommand({ command, line, place }: Item): void {
    this.hasCommands ||= isCommand(command) || (isObject(command) && 'type' in command && !('id' in command));
    if (this.hasCommands || !isObject(command)) return;
    const message = `Line ${line}${place === null ? '' : `, command ${place}`}: this object is not a command.`;
    throw new CliFailure({ code: 'InvalidCommand', message, line, ...(place !== null && { command: place }) }, rowsFix);
  }

  private async submit(session: Session, item: Item): Promise<void> {
    const { client, options } = session;
    const nothing = this.isAhead(item.bytes) ? sentBefore : leftOut;
    const command = nothing === sentBefore ? undefined : item.command;
    if (isTimerBatch(command)) return this.setTimers(session, item, command);
    if (this.isAmongTimers && command !== undefined) await this.setDueTimers(session);
    if (this.tables.needsLoading(command)) await this.tables.load(session.catalogue);
    // Write the waiting rows before any command other than an Upsert or a definition, because it may depend on them.
    if (this.mayHaveOrphans && command !== undefined && !isOfType(command, ['Upsert', ...definitions]))
      await this.writeOrphans(session);
    this.mayHaveOrphans ||= this.tables.mayWait(command);
    if (checksRows(command)) return this.alter(session, item, command);
    if (isOfType(command, ['CarryOver'])) return this.carryOver(session, item);
    const isLeftOut = command === undefined || this.isOfTenantThere(command);
    const isDefinition = tenantOf(command, definitions) !== undefined;
    const makes = tenantOf(command, ['CreateTenant']);
    // Send a CreateTenant in a request of its own. An older cluster may refuse its `imported` flag, and with it the
    // whole request.
    if (makes !== undefined) await this.settle(0);
    const send = makes !== undefined ? createTenant : isDefinition ? this.define : executeOne;
    const row = isLeftOut ? Promise.resolve(nothing) : send(client, command, options);
    this.waiting.push({ item, row, makes });
    // Wait for a definition's result, so that no row reaches an existing table before it is known to be compatible.
    await this.settle(isDefinition || makes !== undefined ? 0 : inFlightMax - 1);
  }

  private readonly define: typeof define = async (client, command, options) => {
    const first = await define(client, command, options);
    const second = await createWithPartialFolding(client, command, first, options);
    if (second !== null) this.reporter.note(partialFoldingNote(String(derivedOf(command)?.name)));
    const isThere = !first.ok && first.error.code === 'TableAlreadyExists';
    const raised = isThere ? await this.carried.raiseCounter(client, command, options) : null;
    return raised?.ok === false ? raised : (second ?? first);
  };

  /** Sends the command in a request of its own, because an older cluster refuses the whole request that holds it. */
  private async carryOver({ client, options }: Session, item: Item): Promise<void> {
    await this.settle(0);
    const row = this.carried.send(client, item.command, options).then((sent) => sent ?? leftOut);
    this.waiting.push({ item, row, makes: undefined });
    await this.settle(0);
  }

  /**
   * Submits an AlterTable, and waits until the cluster has checked the existing rows, because later lines may rely on
   * the new schema.
   */
  private async alter(
    { client, options }: Session,
    item: Item,
    command: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    await this.settle(0);
    const [tenantId, table] = [Number(command['tenantId']), String(command['table'])];
    const onWait = (): void => this.reporter.progress(() => `${this.done} lines; checking the rows of ${table}`);
    // Leave out a reference to a missing table, because an export of selected tables may lack their parents.
    const leavesOut = (references: readonly string[], parent: string): boolean => {
      if (!this.tables.defines(command)) return false;
      for (const reference of references) {
        this.referencesLeftOut.push({ tenantId, table, reference, parent });
        this.reporter.note(
          `Warning: table "${table}" does not get its reference "${reference}", because tenant ${tenantId} has no table "${parent}". To add it, import that table and then this file again.`,
        );
      }
      return true;
    };
    this.waiting.push({ item, row: alterTable(client, command, { onWait, leavesOut, ...options }), makes: undefined });
    await this.settle(0);
  }

  /** Waits for the indexes and projections that are still building. `imported` names the lines that are done. */
  async awaitBuilds(client: Database, signal: AbortSignal, imported: string): Promise<void> {
    for (const derived of this.building) {
      this.reporter.progress(() => `${imported} imported; building the ${derived.kind} ${derived.name}`);
      await untilBuilt(client, derived, { signal })
        .catch(async (error: unknown) => {
          const hasFailed = reportOf(error).code === 'StateTransitionFailed';
          if (!hasFailed || !(await rebuildWithPartialFolding(client, derived, { signal: graceAfter(signal) })))
            throw error;
          await untilBuilt(client, derived, { signal });
          this.reporter.note(partialFoldingNote(derived.name));
        })
        .catch((error: unknown) => explainFailedBuild(error, imported));
    }
  }

  private async setTimers(session: Session, item: Item, batch: TimerBatch): Promise<void> {
    const { client, options, signal } = session;
    if (!this.isAmongTimers) {
      // Finish all rows and indexes and save the progress first, because a timer may run at once. It needs the data,
      // and a resume must not overwrite its changes.
      await this.writeOrphans(session);
      await this.awaitBuilds(client, signal, 'the lines before the timers');
      this.keep();
      this.isAmongTimers = true;
    }
    const timers = (this.timers ??= new TimerImport(client, {
      reporter: this.reporter,
      hold: session.hold,
      ...options,
    }));
    const row = await timers.add(item.line, batch);
    if (row?.ok === true && timers.waiting > 0) this.ahead.push(hashOf(item.bytes));
    this.waiting.push({ item, row: Promise.resolve(row ?? leftOut), makes: undefined });
    await this.settle(0);
    this.keep();
  }

  private async setDueTimers(session: Session): Promise<void> {
    this.isAmongTimers = false;
    if (!this.timers?.waiting) return;
    await this.settle(0);
    if (!session.hold) for (const tenantId of this.timers.tenantsWithBacklog) await this.pause.hold(session, tenantId);
    for await (const { line, row } of this.timers.setWaiting()) {
      if (!row.ok && row.error.code === 'Aborted') throw this.interrupted();
      if (!row.ok) throw rejected({ line, place: null, command: undefined }, row, this.keep(), this.done);
      this.done = this.timers.firstWaitingLine === undefined ? this.settled : this.timers.firstWaitingLine - 1;
      this.keep();
      if (session.signal.aborted) throw this.interrupted();
    }
    await this.pause.release(session);
  }

  /**
   * Whether the import still keeps back commands from lines that it has processed: rows whose parents are missing, or
   * timers that are due soon.
   */
  private get isHolding(): boolean {
    return Boolean(this.orphans?.size || this.timers?.waiting);
  }

  private async writeOrphans({ orphans, signal }: Session): Promise<void> {
    await this.settle(0);
    this.mayHaveOrphans = false;
    if (orphans.size === 0) return;
    await orphans.write(
      (line, error) => {
        if (error.code === 'Aborted') throw this.interrupted();
        throw rejected({ line, place: null, command: undefined }, { ok: false, error }, this.keep(), this.done);
      },
      (left) => {
        if (signal.aborted) throw this.interrupted();
        this.reporter.progress(() => `${this.settled} lines; ${left} rows that came before their parents are left`);
      },
    );
    this.done = Math.max(this.done, this.settled);
  }

  private interrupted(): CliFailure {
    return fail('Interrupted', `Stopped after line ${this.done}.`, `To finish it, ${this.keep()}.`);
  }

  /** Saves the progress. Returns how the user can continue, as the end of a sentence. */
  keep(): string {
    this.keptAt = this.done;
    const isKept = this.source.keep({
      lines: this.done,
      tenantsThere: [...this.tenantsThere],
      building: this.building,
      ahead: [...this.partOfLine, ...this.ahead],
      tables: this.tables.saved(),
      ...(this.pause.tenants.size > 0 && { paused: [...this.pause.tenants] }),
    });
    return isKept ? 'continue with --resume' : `import the lines after line ${this.done}`;
  }

  /** Whether the command would change the settings of a tenant that existed before the import. */
  private isOfTenantThere(command: unknown): boolean {
    const tenant = tenantOf(command, ['SetQuota', 'SetRetention']);
    if (tenant === undefined) return false;
    if (!this.tenantsThere.has(tenant)) return false;
    this.there += 1;
    return true;
  }

  /** Whether an earlier run applied this command after the line at which it stopped. */
  private isAhead(bytes: Uint8Array): boolean {
    const at = this.ahead.length === 0 ? -1 : this.ahead.indexOf(hashOf(bytes));
    if (at !== -1) this.ahead.splice(at, 1);
    return at !== -1;
  }

  /** Returns undefined for an empty line. Invalid JSON ends the import once the earlier lines are settled. */
  private async parse(bytes: Uint8Array, number: number): Promise<unknown> {
    const text = textOf(bytes);
    if (text?.trim() === '') return undefined;
    const value = text === null ? null : parseJson(text);
    if (value?.ok === true) return value.value;
    await this.settle(0);
    this.hasCommands ||= text?.trimStart().startsWith('{') === true;
    if (value === null) throw fail('NotText', `Line ${number} ${notText}`, this.hasCommands ? undefined : rowsFix);
    if (!this.hasCommands) throw fail('NotJson', `Line ${number}: ${value.error}`, rowsFix);
    throw fail('NotJson', `Line ${number}: ${value.error}`, `Correct it, and ${this.keep()}.`);
  }

  /** Waits until at most `max` commands are in flight. */
  private async settle(max: number): Promise<void> {
    while (this.waiting.length > max) {
      const next = this.waiting.shift();
      if (next === undefined) return;
      const row = await next.row;
      const { command, line } = next.item;
      if (this.mayHaveOrphans && this.tables.mayWait(command)) {
        if (row.ok) this.orphans?.drop(command);
        else if (row.error.code === 'ReferenceViolation') this.orphans?.add(line, command);
      }
      if (!row.ok && !this.accepts(command, row.error.code)) {
        await this.lookAhead();
        // Only an interrupt aborts a call.
        if (row.error.code === 'Aborted') throw this.interrupted();
        throw rejected(next.item, row, this.keep(), this.isHolding ? this.done : null);
      }
      if (!row.ok && alreadyThere.has(row.error.code)) this.there += 1;
      if (row !== sentBefore) this.tables.noteCreated(command, !row.ok);
      this.noteBuilding(next.item, row);
      if (row.ok) this.tenantsThere.delete(next.makes);
      else if (next.makes !== undefined) this.tenantsThere.add(next.makes);
      if (next.item.endsLine) this.finishLine(next.item.line);
      else if (row.ok && row !== leftOut) this.partOfLine.push(hashOf(next.item.bytes));
    }
  }

  /** Whether the import goes on after this rejection. */
  private accepts(command: unknown, code: string): boolean {
    if (code === 'ReferenceViolation') return this.tables.mayWait(command);
    // Accept a missing row when only its expiry is set. The row was deleted along with a parent that expired.
    if (code === 'RowNotFound') return setsOnlyExpiry(command) && this.tables.defines(command);
    return alreadyThere.has(code);
  }

  private finishLine(number: number): void {
    this.settled = number;
    if (!this.isHolding) this.done = number;
    this.partOfLine = [];
    if (this.done - this.keptAt >= keepEvery) this.keep();
    this.reporter.progress(() => `${number} lines`);
  }

  private noteBuilding({ command }: Item, row: ExecRow): void {
    // Also track an index or projection that already existed, because it may still be building or may have failed.
    const derived = row.ok && !isBuilding(row.result) ? null : derivedOf(command);
    if (derived !== null) this.building.push(derived);
  }

  /**
   * After a rejected line, waits for the commands still in flight, and records those that were applied. A resumed
   * import must skip them, because a repeated Insert would be rejected.
   */
  private async lookAhead(): Promise<void> {
    for (const { item, row } of this.waiting.splice(0)) {
      const there = await row;
      if (!there.ok || there === leftOut) continue;
      this.ahead.push(hashOf(item.bytes));
      this.noteBuilding(item, there);
    }
  }
}

/** The results of a line that has nothing to send, and of one that an earlier run applied. */
const leftOut: ExecRow = { ok: true, position: 0, op: 0, timestamp: 0, isReplay: false };
const sentBefore: ExecRow = { ...leftOut, isReplay: true };

/**
 * The error for a rejected command. `doneUpTo` is the last fully applied line if rows or timers from earlier lines are
 * still unsent, and otherwise null.
 */
function rejected(
  { line: number, place, command }: Pick<Item, 'line' | 'place' | 'command'>,
  { error }: Extract<ExecRow, { ok: false }>,
  howToContinue: string,
  doneUpTo: number | null,
): CliFailure {
  const message = `Line ${number}${place === null ? '' : `, command ${place}`}: ${error.message}`;
  // Ask the user to correct the line only if it is at fault. It is not if the token lacks permission, or the cluster
  // has no quorum or a full disk.
  const first = isAccessCode(error.code)
    ? 'With a token that allows it,'
    : error.retryable === true || error.outcome === 'unknown'
      ? 'Once the cluster accepts writes,'
      : 'Correct it, and';
  const report = { ...error, message, line: number, ...(place !== null && { command: place }) };
  const hint = isObject(command) && !isCommand(command) && !('tenantId' in command) ? `\n${rowsFix}` : '';
  const others = place === null ? '' : ' Other commands on this line may also have been applied.';
  const imported = doneUpTo === null ? 'All earlier lines' : `The lines up to line ${doneUpTo}`;
  return new CliFailure(report, `${imported} were imported.${others} ${first} ${howToContinue}.${hint}`);
}
