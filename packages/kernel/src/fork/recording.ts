import { assert, err, ok, type Result, type SignIn } from '@kimberlite/base';
import {
  checkedBytesMax,
  type CommandResult,
  type KernelError,
  type Parsed,
  type Query,
  type QueryAnswer,
  type Read,
  type Row,
  type TransactionPart,
} from '@kimberlite/language';
import { type LoggedMutation, within } from '@kimberlite/language/commands';
import {
  type Fields,
  type PackedFields,
  rowOfFields,
  type RowReader,
  rowReaderOf,
  type RowView,
} from '@kimberlite/language/packed';
import { answerDigest } from '@kimberlite/language/queries';
import { parseCommand, parseFields, plainCommand } from '@kimberlite/language/shapes';
import type { ExpectedTypes } from '@kimberlite/language/values';
import { handlerOf } from '../apply/transaction.ts';
import { applyRow, applyRowCommand, checkedKey, type RowWrite } from '../commands/rows/apply-row.ts';
import { digestedQuery, isSmallRow, rowDigest, rowReadProblem, writeDigest } from '../commands/rows/check-read.ts';
import { FoundRows } from '../commands/rows/found-rows.ts';
import type { Draft } from '../draft/draft.ts';
import { rowChecks } from '../rows/row-record.ts';
import { typesProblem } from '../schema/expected-types.ts';
import { isUnaltered } from '../schema/replaced-settings.ts';
import { isSignedOut } from '../state/sign-outs.ts';
import type { TableState } from '../state/state.ts';
import type { Reader, ReadState } from './reader.ts';

/** A placeholder for a logged mutation that always fails as a conflict, because no command has position 0. */
const staleRun: LoggedMutation = { position: 0, digest: null, changes: null };

type Part = Parsed<TransactionPart['type']>;
type Written = Result<CommandResult | undefined, KernelError>;

const noResult: Written = ok(undefined);

/** The command that a call of `applyRow` stands for. */
function commandOf(form: Part, tenantId: number, fields: PackedFields, changes: PackedFields | undefined): Part {
  const isWhole = form.type === 'Insert' || form.type === 'Upsert';
  return { ...form, tenantId, [isWhole ? 'row' : 'key']: fields, [form.type === 'Update' ? 'set' : 'add']: changes };
}

/**
 * Runs a mutation's reads and writes on a fork, and records what the log needs of them. It must end at the first error.
 */
export class Recording implements Reader {
  readonly tenantId: number;
  /** The reads that the log must check. If `run` is set, they are only those that the run's guard does not cover. */
  readonly reads: Read[] = [];
  /**
   * The type of each of `parts`, and its table if it has one.
   * @internal
   */
  readonly writes: Part[] = [];
  /**
   * The run to log, or undefined if the log is to check each read. It stays `staleRun` until the fork completes it,
   * because the handler may be terminated first.
   */
  run: LoggedMutation | undefined;
  /** The rejection of a write. */
  rejection: KernelError | undefined = undefined;
  /** Stays true if a write throws, as on a stack overflow. The fork may then be inconsistent. */
  isWriting = false;
  private readonly draft: Draft;
  private readonly usedBytesBefore: number;
  /**
   * Two entries for each item of `writes`: the `fields` and `changes` that were passed to `writeRow`. Both are
   * undefined if the item is already a complete command.
   */
  private readonly given: (PackedFields | undefined)[] = [];
  private readonly found = new FoundRows();

  constructor(draft: Draft, tenantId: number, isGuarded = false) {
    this.run = isGuarded ? staleRun : undefined;
    this.draft = draft;
    this.tenantId = tenantId;
    this.usedBytesBefore = draft.usedBytes;
  }

  /** Whether its writes so far have added more data than they have removed. */
  get hasGrown(): boolean {
    return this.addedBytes > 0;
  }

  /** The bytes that its writes so far have added, less those that they have removed. */
  get addedBytes(): number {
    return this.draft.usedBytes - this.usedBytesBefore;
  }

  /** Whether the fork has not completed its run, so that the log would reject it. */
  get isStale(): boolean {
    return this.run === staleRun;
  }

  /**
   * Builds the commands, which most runs never need. A write that the fork rejected is included, so that applying the
   * log makes the final decision on it.
   */
  get parts(): Part[] {
    return this.writes.map((write, i) => {
      const fields = this.given[2 * i];
      return fields === undefined ? write : commandOf(write, this.tenantId, fields, this.given[2 * i + 1]);
    });
  }

  /** The writes as plain commands. */
  get commands(): TransactionPart[] {
    return this.parts.map(plainCommand) as TransactionPart[];
  }

  /** The `$version` that the rows which it writes have on the fork. */
  get position(): number {
    return this.draft.position;
  }

  /** The protocol version in force. */
  get version(): number {
    return this.draft.version;
  }

  /**
   * Whether the token is revoked on the fork, perhaps by a run that has not committed yet.
   * @internal
   */
  isSignedOut(signIn: SignIn | undefined): boolean {
    return isSignedOut(this.draft, signIn);
  }

  get state(): ReadState {
    return this.draft;
  }

  isTable(name: string): boolean {
    return this.table(name) !== undefined;
  }

  table(name: string): TableState | undefined {
    return this.draft.table(this.tenantId, name);
  }

  typesProblem(types: ExpectedTypes): KernelError | undefined {
    return typesProblem(this.draft, this.tenantId, types);
  }

  isAltered(name: string): boolean {
    const table = this.table(name);
    return table !== undefined && !isUnaltered(table);
  }

  get(name: string, fields: Fields, shown?: RowReader): Result<Row | null, KernelError> {
    const { draft } = this;
    const table = this.table(name);
    if (table === undefined) return err(draft.missingTable(this.tenantId, name));
    const key = checkedKey(table, parseFields(name, fields), draft.version);
    if (typeof key !== 'string') return err(key);
    rowChecks.bytesLeft = checkedBytesMax.read;
    const row = table.rows.get(key);
    const problem =
      this.run === undefined ? this.addRowRead(table.name, rowOfFields(fields), row) : rowReadProblem(draft, row);
    if (problem !== undefined) return err(problem);
    if (row === undefined) return ok(null);
    this.found.add(table, key, row);
    return ok((shown ?? rowReaderOf(table.columns)).read(row));
  }

  /** @internal */
  select(table: TableState, fields: PackedFields, shown: RowReader): Row | null | undefined {
    // If the log will check this mutation read by read (`run` is undefined), fall back to a query. A recorded read of
    // the whole row would also conflict with changes to unselected columns.
    const key = this.run && checkedKey(table, fields, this.draft.version);
    if (typeof key !== 'string') return undefined;
    rowChecks.bytesLeft = checkedBytesMax.read;
    const row = table.rows.get(key);
    if (row === undefined) return null;
    // Leave a large row to a query, which charges only for the selected columns.
    if (!isSmallRow(row)) return undefined;
    this.found.add(table, key, row);
    return shown.read(row);
  }

  private addRowRead(table: string, key: Row, row: RowView | undefined): KernelError | undefined {
    const digest = rowDigest(this.draft, row);
    if (!digest.ok) return digest.error;
    this.reads.push({ after: this.writes.length, table, key, digest: digest.value });
    return undefined;
  }

  query(query: Query): Result<QueryAnswer, KernelError> {
    rowChecks.bytesLeft = checkedBytesMax.read;
    const found = digestedQuery(this.draft, query, this.run === undefined);
    if (!found.ok) return found;
    if (this.run === undefined) this.reads.push({ after: this.writes.length, query, digest: found.value.digest });
    else if (rowChecks.bytesLeft < 0) {
      this.draft.context.mutationWriter?.abandon();
      this.reads.push({ after: this.writes.length, query, digest: answerDigest(found.value.answer) });
    }
    return ok(found.value.answer);
  }

  /**
   * Applies a validated write. A result that the handler sees counts as a read and can cause a conflict, so an Upsert's
   * result is withheld if it has only `inserted`.
   */
  write(part: TransactionPart): Result<CommandResult | undefined, KernelError> {
    return this.writeParsed(parseCommand(part));
  }

  writeParsed(part: Part): Written {
    const { draft, found } = this;
    assert(part.tenantId === this.tenantId, 'a transaction is about one tenant');
    const deferredCount = this.beginWrite(part, undefined, undefined);
    const { apply } = handlerOf(part);
    if (apply === applyRowCommand) return this.endWrite(deferredCount, applyRowCommand(draft, part as RowWrite, found));
    found.clear();
    return this.endWrite(deferredCount, apply(draft, part));
  }

  /**
   * Applies a call of a `RowMethod` to one of the tenant's tables.
   * @internal
   */
  writeRow(table: TableState, form: RowWrite, fields: PackedFields, changes: PackedFields | undefined): Written {
    const deferredCount = this.beginWrite(form, fields, changes);
    return this.endWrite(deferredCount, applyRow(this.draft, table, form, fields, changes, this.found));
  }

  /**
   * Records the start of a write. Returns how many constraint checks earlier writes have deferred, so that `endWrite`
   * can tell which ones this write added.
   */
  private beginWrite(write: Part, fields: PackedFields | undefined, changes: PackedFields | undefined): number {
    this.given.push(fields, changes);
    this.writes.push(write);
    rowChecks.bytesLeft = checkedBytesMax.write;
    this.isWriting = true;
    return this.draft.deferredCount;
  }

  private endWrite(deferredCount: number, problem: KernelError | undefined): Written {
    const { draft } = this;
    const after = this.writes.length;
    draft.attributeDeferred(deferredCount, 'commands', after - 1);
    if (problem !== undefined) this.rejection = within(`commands[${after - 1}]`, problem);
    if (rowChecks.bytesLeft < 0) draft.context.mutationWriter?.abandon();
    this.isWriting = false;
    const { result } = draft.context;
    draft.context.result = undefined;
    if (problem !== undefined) return err(problem);
    if (result === undefined || ('inserted' in result && !('row' in result))) return noResult;
    // Record the result as a read for the log to check. A bulk write's result (it has `more`) needs that even if the
    // tenant is unchanged: if the mutation is logged as commands, the op's limits could end the search at a different
    // row.
    if (this.run === undefined || 'more' in result) this.reads.push({ after, digest: writeDigest(result) });
    return ok(result);
  }
}
