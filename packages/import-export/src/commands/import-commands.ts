import { createHash } from 'node:crypto';
import { type Database, type Derived, isBuilding, untilBuilt } from '@kimberlite/client';
import {
  CliFailure,
  commandsIn,
  type Endpoints,
  type ExecRow,
  executeOne,
  fail,
  graceAfter,
  isAccessCode,
  onInterrupt,
  type Reader,
  type Reporter,
  reportOf,
  withClient,
} from '@kimberlite/tooling';
import { parseJson } from '@kimberlite/wire';
import { isCommand, isObject } from '../files/json-source.ts';
import { notText, textOf } from '../files/text.ts';
import { Tally } from '../rows/value-failure.ts';
import type { TimeFlags } from '../values/timestamps.ts';
import type { CommandFile } from './command-file.ts';
import { CommandTimestamps } from './command-timestamps.ts';
import { definitionConflict } from './definition-conflict.ts';

/** Commands in flight. They still take effect in order. */
const inFlightMax = 1_024;
/** Lines between two updates of the progress file. */
const keepEvery = 8_192;
/** Rejections that an import accepts: an existing object stays as it is. */
const alreadyThere: ReadonlySet<string> = new Set(['TenantAlreadyExists', 'TableAlreadyExists', 'IndexAlreadyExists']);
const definitions = ['CreateTable', 'CreateIndex', 'CreateProjection'];
const rowsFix = 'If the file holds plain rows, such as CSV, name their table with --table.';

/** Identifies a line by its content, because a correction above it may change its number. */
const hashOf = (line: Uint8Array): string => createHash('sha256').update(line).digest('base64');

export interface ImportCommandsOptions {
  readonly endpoints: Endpoints;
  readonly flags: TimeFlags;
  readonly reporter: Reporter;
}

export interface CommandsResult {
  /** Both counts include what an earlier run applied. */
  readonly lines: number;
  readonly commands: number;
  /** Commands of this run that were skipped because their tenant, table or index existed. */
  readonly alreadyThere: number;
}

/** Submits the commands of a file in order. */
export async function importCommands(
  source: CommandFile,
  { endpoints, flags, reporter }: ImportCommandsOptions,
): Promise<CommandsResult> {
  const abort = new AbortController();
  const release = onInterrupt(() => abort.abort());
  const running = new Import(source, (lines) => reporter.progress(() => `${lines} lines`));
  try {
    await withClient(endpoints, async (client) => {
      await running.run(client, flags, abort.signal);
      for (const derived of running.building) {
        reporter.progress(() => `all lines imported; building the ${derived.kind} ${derived.name}`);
        await untilBuilt(client, derived, { signal: abort.signal }).catch(explainFailedBuild);
      }
    });
    source.finish();
  } catch (error) {
    // A file of rows that was given without --table leaves nothing to resume.
    if (running.hasCommands) running.keep();
    throw error;
  } finally {
    release();
    reporter.endProgress();
    const { rounded } = running;
    if (rounded.first !== null) reporter.note(`Rounded ${rounded.describe('time', 'to microseconds')}.`);
  }
  return { lines: running.done, commands: running.commands, alreadyThere: running.there };
}

/** A line, or one command of a line that holds an array. */
interface Item {
  readonly line: number;
  /** Its place in the array, from 1, or null if the line is not an array. */
  readonly place: number | null;
  readonly endsLine: boolean;
  /** Identifies it when the import resumes. */
  readonly bytes: Uint8Array;
  /** Undefined if the line has nothing to send. */
  readonly command: unknown;
}

/** An item whose command is in flight. */
interface Waiting {
  readonly item: Item;
  readonly row: Promise<ExecRow>;
  /** The id of the tenant that it creates, if any. */
  readonly makes: unknown;
}

function itemsOf(line: number, bytes: Uint8Array, value: unknown): readonly Item[] {
  if (!Array.isArray(value)) return [{ line, place: null, endsLine: true, bytes, command: value }];
  const commands = commandsIn(value);
  if (commands.length === 0) return itemsOf(line, bytes, undefined);
  return commands.map((command, i) => ({
    line,
    place: i + 1,
    endsLine: i === commands.length - 1,
    bytes: Buffer.from(JSON.stringify(command)),
    command,
  }));
}

/** The number of commands on a line. Only an array needs parsing. */
function commandCount(bytes: Uint8Array): number {
  if (bytes[0] === '{'.charCodeAt(0)) return 1;
  const value = parseJson(textOf(bytes) ?? '');
  if (!value.ok) return 0;
  return Array.isArray(value.value) ? value.value.length : 1;
}

/** Submits a command that creates something. A name that is taken by something incompatible is a failure of its own. */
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

/** A tenant's token may not create its tenant, but may import into it if it exists. */
async function createTenant(
  client: Database,
  command: unknown,
  options: { readonly signal: AbortSignal },
): Promise<ExecRow> {
  const row = await executeOne(client, command, options);
  if (row.ok || row.error.code !== 'PermissionDenied') return row;
  return client.query({ tenantId: Number(tenantOf(command, ['CreateTenant'])), table: '$tenants' }, options).then(
    () => ({ ok: false, error: { ...row.error, code: 'TenantAlreadyExists' } }),
    () => row,
  );
}

/** The command's tenant, or undefined unless the command has one of these types. */
function tenantOf(command: unknown, types: readonly string[]): unknown {
  if (typeof command !== 'object' || command === null || !('type' in command && 'tenantId' in command))
    return undefined;
  return types.some((type) => type === command.type) ? command.tenantId : undefined;
}

/** The index or projection that a command creates, if any. */
function derivedOf(command: unknown): Derived | null {
  const { type, tenantId, index, projection } = (command ?? {}) as Readonly<Record<string, unknown>>;
  if (type === 'CreateIndex') return { tenantId: Number(tenantId), kind: 'index', name: String(index) };
  if (type === 'CreateProjection') return { tenantId: Number(tenantId), kind: 'projection', name: String(projection) };
  return null;
}

function explainFailedBuild(error: unknown): never {
  const { message, ...report } = reportOf(error);
  throw new CliFailure({ ...report, message: `All lines were imported, but ${message}.` });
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
  private readonly source: CommandFile;
  private readonly progressed: (lines: number) => void;
  private readonly tenantsThere: Set<unknown>;
  private readonly ahead: string[];
  private readonly waiting: Waiting[] = [];
  /** Hashes of the applied commands of the line after `done`. */
  private partOfLine: string[] = [];
  private keptAt = 0;

  constructor(source: CommandFile, progressed: (lines: number) => void) {
    this.source = source;
    this.done = source.from.lines;
    this.hasCommands = this.done > 0;
    this.tenantsThere = new Set(source.from.tenantsThere);
    this.ahead = [...source.from.ahead];
    this.building = [...source.from.building];
    this.progressed = progressed;
  }

  async run(client: Database, flags: TimeFlags, signal: AbortSignal): Promise<void> {
    const options = { signal: graceAfter(signal) };
    const timestamps = new CommandTimestamps({ query: (query) => client.query(query, options) }, flags, this.rounded);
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
          await this.submit(client, { ...item, command: await timestamps.rewrite(item.command, number) }, options);
        }
      }
    } finally {
      // Also after an unreadable line: a resume must know which of the commands before it were applied.
      await this.settle(0);
    }
  }

  private checkIsCommand({ command, line, place }: Item): void {
    this.hasCommands ||= isCommand(command) || (isObject(command) && 'type' in command && !('id' in command));
    if (this.hasCommands || !isObject(command)) return;
    const message = `Line ${line}${place === null ? '' : `, command ${place}`}: this object is not a command.`;
    throw new CliFailure({ code: 'InvalidCommand', message, line, ...(place !== null && { command: place }) }, rowsFix);
  }

  private async submit(client: Database, item: Item, options: { readonly signal: AbortSignal }): Promise<void> {
    const nothing = this.isAhead(item.bytes) ? sentBefore : leftOut;
    const command = nothing === sentBefore ? undefined : item.command;
    const isLeftOut = command === undefined || (await this.isOfTenantThere(command));
    const isDefinition = tenantOf(command, definitions) !== undefined;
    const makes = tenantOf(command, ['CreateTenant']);
    const send = makes !== undefined ? createTenant : isDefinition ? define : executeOne;
    const row = isLeftOut ? Promise.resolve(nothing) : send(client, command, options);
    this.waiting.push({ item, row, makes });
    // Rows must not reach a table before it is known to be the right one.
    await this.settle(isDefinition ? 0 : inFlightMax - 1);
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
    });
    return isKept ? 'continue with --resume' : `import the lines after line ${this.done}`;
  }

  /** Whether the command would change the settings of a tenant that existed before the import. */
  private async isOfTenantThere(command: unknown): Promise<boolean> {
    const tenant = tenantOf(command, ['SetQuota', 'SetRetention']);
    if (tenant === undefined) return false;
    // Only the result of its CreateTenant shows that.
    if (this.waiting.some(({ makes }) => makes === tenant)) await this.settle(0);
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
      if (!row.ok && !alreadyThere.has(row.error.code)) {
        await this.lookAhead();
        // Only an interrupt aborts a call.
        if (row.error.code === 'Aborted') throw this.interrupted();
        throw rejected(next.item, row, this.keep());
      }
      if (!row.ok) this.there += 1;
      this.noteBuilding(next.item, row);
      if (row.ok) this.tenantsThere.delete(next.makes);
      else if (next.makes !== undefined) this.tenantsThere.add(next.makes);
      if (next.item.endsLine) this.finishLine(next.item.line);
      else if (row.ok && row !== leftOut) this.partOfLine.push(hashOf(next.item.bytes));
    }
  }

  private finishLine(number: number): void {
    this.done = number;
    this.partOfLine = [];
    if (number - this.keptAt >= keepEvery) this.keep();
    this.progressed(number);
  }

  private noteBuilding({ command }: Item, row: ExecRow): void {
    // One that already existed may still be building, or may have failed.
    const derived = row.ok && !isBuilding(row.result) ? null : derivedOf(command);
    if (derived !== null) this.building.push(derived);
  }

  /** Records the commands that were applied after a rejected line, because a repeated Insert would be rejected. */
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

function rejected(
  { line: number, place, command }: Item,
  { error }: Extract<ExecRow, { ok: false }>,
  howToContinue: string,
): CliFailure {
  const message = `Line ${number}${place === null ? '' : `, command ${place}`}: ${error.message}`;
  // A cluster without a majority, a full disk: there is nothing wrong with the line.
  const first = isAccessCode(error.code)
    ? 'With a token that allows it,'
    : error.retryable === true || error.outcome === 'unknown'
      ? 'Once the cluster accepts writes,'
      : 'Correct it, and';
  const report = { ...error, message, line: number, ...(place !== null && { command: place }) };
  const hint = isObject(command) && !isCommand(command) && !('tenantId' in command) ? `\n${rowsFix}` : '';
  const others = place === null ? '' : ' Other commands on this line may also have been applied.';
  return new CliFailure(report, `All earlier lines were imported.${others} ${first} ${howToContinue}.${hint}`);
}
