import { setTimeout as sleep } from 'node:timers/promises';
import { commandsPerRequestMax, requestBodyBytesMax } from '@kimberlite/base';
import type { Database } from '@kimberlite/client';
import { transactionPartsMax } from '@kimberlite/kernel';
import { CliFailure, type ErrorReport, type ExecRow, executeOne } from '@kimberlite/tooling';
import { Spool } from '../spool.ts';
import { parentsFirst } from './parents-first.ts';
import type { Link, TableLinks } from './table-links.ts';

// The cluster rejects a row if its parent, the row that it refers to, comes later in the file. Such rows wait here
// until the rest of the file is stored. Their values stay on disk, and only their keys are in memory.

type Row = Readonly<Record<string, unknown>>;

/** An Insert or an Upsert in its JSON form. */
export interface RowCommand {
  readonly type: 'Insert' | 'Upsert';
  readonly tenantId: number;
  readonly table: string;
  readonly row: Row;
}

interface Entry {
  readonly line: number;
  /** Where its command is in the spool. */
  readonly from: number;
  readonly to: number;
}

/** Rows that may wait at once. Ordering them takes about 420 bytes of memory for each. */
const waitingRowsMax = 2_000_000;
/**
 * The most bytes of JSON in one transaction, and in all commands in flight. It is half of the request limit, because
 * some values are larger in the binary encoding than in JSON.
 */
const sentBytesMax = requestBodyBytesMax / 2;

/** Rows that are written by one command. */
interface Step {
  readonly entries: readonly Entry[];
  readonly commands: readonly RowCommand[];
}

type OnRejected = (line: number, error: ErrorReport, table: string) => void;

export interface WaitingOptions {
  readonly client: Pick<Database, 'exec'>;
  readonly linksOf: (tenantId: number, table: string) => TableLinks;
  /** Ends the calls in flight. */
  readonly signal: AbortSignal;
}

const bytesOf = (entries: readonly Entry[]): number => entries.reduce((sum, { from, to }) => sum + to - from, 0);

const fitsOneCommand = (entries: readonly Entry[]): boolean =>
  entries.length === 1 || (entries.length <= transactionPartsMax && bytesOf(entries) <= sentBytesMax);

export class WaitingRows {
  private readonly byKey = new Map<string, Entry>();
  private readonly spool = new Spool();
  private spooled = 0;
  private readonly options: WaitingOptions;

  constructor(options: WaitingOptions) {
    this.options = options;
  }

  get size(): number {
    return this.byKey.size;
  }

  /** Whether a row with the same key is waiting. */
  has(command: RowCommand): boolean {
    return this.size > 0 && this.byKey.has(this.keyOf(command) ?? '');
  }

  /** Adds a row, in place of any with the same key. */
  add(line: number, command: RowCommand): void {
    if (this.size === waitingRowsMax) {
      const message = `Line ${line}: more than ${waitingRowsMax} rows refer to rows that are not imported yet.`;
      throw new CliFailure({ code: 'ReferenceViolation', message, line }, 'Sort the file so that parents come first.');
    }
    const from = this.spooled;
    this.spooled = this.spool.write(JSON.stringify(command), from);
    // A row whose key the cluster generates gets a placeholder key, since no other row can refer to it.
    this.byKey.set(this.keyOf(command) ?? `#${from}`, { line, from, to: this.spooled });
  }

  /** Forgets the row that `command` has replaced. Returns whether there was one. */
  drop(command: RowCommand): boolean {
    return this.size > 0 && this.byKey.delete(this.keyOf(command) ?? '');
  }

  /**
   * Turns the waiting row with the key of `command` into an Upsert, so that it replaces the row that `command` has
   * stored.
   */
  overrule(command: RowCommand): void {
    const entry = this.byKey.get(this.keyOf(command) ?? '');
    if (entry === undefined) return;
    this.drop(command);
    this.add(entry.line, { ...this.commandOf(entry), type: 'Upsert' });
  }

  /**
   * Writes all rows, parents first. Either callback can stop the writing by throwing.
   * @param onProgress Called with the number of rows that are left, before each batch.
   */
  async write(onRejected: OnRejected, onProgress: (rowsLeft: number) => void): Promise<void> {
    let batch: Step[] = [];
    let [bytes, left] = [0, this.size];
    const send = async (): Promise<void> => {
      onProgress(Math.max(0, left));
      await this.sendBatch(batch, onRejected);
      left -= batch.reduce((sum, { entries }) => sum + entries.length, 0);
      [batch, bytes] = [[], 0];
    };
    for (const step of this.steps()) {
      batch.push(step);
      bytes += bytesOf(step.entries);
      if (batch.length === commandsPerRequestMax || bytes >= sentBytesMax) await send();
    }
    if (batch.length > 0) await send();
    this.byKey.clear();
    this.spooled = 0;
  }

  close(): void {
    this.spool.close();
  }

  private commandOf({ from, to }: Entry): RowCommand {
    return JSON.parse(this.spool.read(from, to).toString()) as RowCommand;
  }

  /** The key of the row itself, or of its parent by `link`. Null if a value is missing. */
  private keyOf({ tenantId, table, row }: RowCommand, link?: Link): string | null {
    const { primaryKey, defaults } = this.options.linksOf(tenantId, table);
    const values = (link?.columns ?? primaryKey).map((name) =>
      Object.hasOwn(row, name) ? row[name] : defaults.get(name),
    );
    if (values.some((value) => value === null || value === undefined)) return null;
    return JSON.stringify([tenantId, link?.table ?? table, ...values.map(String)]);
  }

  /**
   * Yields the rows with parents before children, considering only the references that `follows` accepts. Rows that
   * refer to each other in a cycle form one group.
   */
  private *groups(entries: readonly Entry[], follows: (link: Link) => boolean): Generator<readonly Entry[]> {
    const places = new Map<Entry | undefined, number>(entries.map((entry, place) => [entry, place]));
    const parentsOf = (place: number): readonly number[] => {
      const command = this.commandOf(entries[place] as Entry);
      const links = this.options.linksOf(command.tenantId, command.table).links.filter(follows);
      return links.flatMap((link) => places.get(this.byKey.get(this.keyOf(command, link) ?? '')) ?? []);
    };
    for (const group of parentsFirst(entries.length, parentsOf)) yield group.map((place) => entries[place] as Entry);
  }

  private *steps(): Generator<Step> {
    for (const entries of this.groups([...this.byKey.values()], () => true)) {
      if (fitsOneCommand(entries)) yield { entries, commands: entries.map((entry) => this.commandOf(entry)) };
      else yield* this.stepsOfLongCycle(entries);
    }
  }

  /**
   * The steps for a cycle of rows that is too large for one transaction. The rows are written twice: first with their
   * nullable references set to null, which breaks the cycle, and then in full.
   */
  private *stepsOfLongCycle(cycle: readonly Entry[]): Generator<Step> {
    const groups = [...this.groups(cycle, ({ nullable }) => nullable === undefined)];
    const tooLong = groups.find((group) => !fitsOneCommand(group));
    if (tooLong !== undefined) throw cycleTooLong(tooLong);
    const members = new Set<Entry | undefined>(cycle);
    const unlinked = (entry: Entry): RowCommand => {
      const command = this.commandOf(entry);
      const nulls = this.options
        .linksOf(command.tenantId, command.table)
        .links.filter((link) => members.has(this.byKey.get(this.keyOf(command, link) ?? '')))
        .flatMap(({ nullable }) => (nullable === undefined ? [] : [[nullable, null] as const]));
      return { ...command, row: { ...command.row, ...Object.fromEntries(nulls) } };
    };
    for (const entries of groups) yield { entries, commands: entries.map(unlinked) };
    for (const entry of cycle) yield { entries: [entry], commands: [{ ...this.commandOf(entry), type: 'Upsert' }] };
  }

  private send({ commands }: Step): Promise<ExecRow> {
    const [first] = commands;
    const command = commands.length === 1 ? first : { type: 'Transaction', tenantId: first?.tenantId, commands };
    return executeOne(this.options.client, command, { signal: this.options.signal });
  }

  private async sendBatch(steps: readonly Step[], onRejected: OnRejected): Promise<void> {
    const results = await Promise.all(steps.map((step) => this.send(step)));
    let isThrottled = false;
    for (const [i, step] of steps.entries()) {
      let result = results[i] as ExecRow;
      // Once a rate quota has rejected a row, resend the later failures and Upserts. The failures may be that row's
      // children, and an Upsert may have overtaken it.
      if (isThrottled && (!result.ok || step.commands[0]?.type === 'Upsert')) result = await this.send(step);
      while (!result.ok && typeof result.error['retryAfterMs'] === 'number') {
        isThrottled = true;
        await sleep(result.error['retryAfterMs']);
        result = await this.send(step);
      }
      if (result.ok) continue;
      const { at, ...error } = result.error;
      const part = Number(/^commands\[(\d+)]/.exec(String(at))?.[1] ?? 0);
      const message = error.message.replace(/^commands\[\d+]: /, '');
      onRejected(step.entries[part]?.line ?? 0, { ...error, message }, step.commands[part]?.table ?? '');
    }
  }
}

function cycleTooLong(cycle: readonly Entry[]): CliFailure {
  const line = cycle.reduce((first, entry) => Math.min(first, entry.line), Number.POSITIVE_INFINITY);
  const message = `Line ${line}: the row is one of ${cycle.length} that require each other, which is more than a transaction holds.`;
  const fix = 'Drop the reference with AlterTable, import the file, and add the reference again.';
  return new CliFailure({ code: 'ReferenceViolation', message, line }, fix);
}
