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
import { type Fields, rowOfFields, type RowView } from '@kimberlite/language/packed';
import { answerDigest } from '@kimberlite/language/queries';
import { parseCommand, parseFields, plainCommand } from '@kimberlite/language/shapes';
import { type ExpectedTypes, showRow } from '@kimberlite/language/values';
import { handlerOf } from '../apply/transaction.ts';
import { checkedKey } from '../commands/rows/apply-row.ts';
import { digestedQuery, rowDigest, rowReadProblem, writeDigest } from '../commands/rows/check-read.ts';
import type { Draft } from '../draft/draft.ts';
import { rowChecks } from '../rows/row-record.ts';
import { typesProblem } from '../schema/expected-types.ts';
import { isUnaltered } from '../schema/replaced-settings.ts';
import { isSignedOut } from '../state/sign-outs.ts';
import type { TableState } from '../state/state.ts';
import type { Reader, ReadState } from './reader.ts';

/** No command has the position 0. */
const staleRun: LoggedMutation = { position: 0, digest: null, changes: null };

/** Runs a mutation's reads and writes on a fork, and records what the log needs of them. It must end at the first error. */
export class Recording implements Reader {
  readonly tenantId: number;
  /** With a `run`, only the results that its guard does not determine. */
  readonly reads: Read[] = [];
  /** Includes a write that was rejected, so that the log decides whether it is. */
  readonly parts: Parsed<TransactionPart['type']>[] = [];
  /** Undefined if the log is to check each read. It is stale until the fork completes it, because a termination may come first. */
  run: LoggedMutation | undefined;
  /** The rejection of a write. */
  rejection: KernelError | undefined = undefined;
  /** Stays true if a write throws, as on a stack overflow. The fork may then be inconsistent. */
  isWriting = false;
  private readonly draft: Draft;
  private readonly usedBytesBefore: number;

  constructor(draft: Draft, tenantId: number, isGuarded = false) {
    this.run = isGuarded ? staleRun : undefined;
    this.draft = draft;
    this.tenantId = tenantId;
    this.usedBytesBefore = draft.usedBytes;
  }

  /** Whether its writes so far have added more data than they have removed. */
  get hasGrown(): boolean {
    return this.draft.usedBytes > this.usedBytesBefore;
  }

  /** Whether the fork has not completed its run, so that the log would reject it. */
  get isStale(): boolean {
    return this.run === staleRun;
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

  get(name: string, fields: Fields): Result<Row | null, KernelError> {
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
    return ok(row === undefined ? null : showRow(table.columns, row));
  }

  private addRowRead(table: string, key: Row, row: RowView | undefined): KernelError | undefined {
    const digest = rowDigest(this.draft, row);
    if (!digest.ok) return digest.error;
    this.reads.push({ after: this.parts.length, table, key, digest: digest.value });
    return undefined;
  }

  query(query: Query): Result<QueryAnswer, KernelError> {
    rowChecks.bytesLeft = checkedBytesMax.read;
    const found = digestedQuery(this.draft, query, this.run === undefined);
    if (!found.ok) return found;
    if (this.run === undefined) this.reads.push({ after: this.parts.length, query, digest: found.value.digest });
    else if (rowChecks.bytesLeft < 0) {
      this.draft.context.mutationWriter?.abandon();
      this.reads.push({ after: this.parts.length, query, digest: answerDigest(found.value.answer) });
    }
    return ok(found.value.answer);
  }

  /** Applies a validated write. What it returns is a read too, so an Upsert's `inserted` alone is withheld. */
  write(part: TransactionPart): Result<CommandResult | undefined, KernelError> {
    return this.writeParsed(parseCommand(part));
  }

  writeParsed(part: Parsed<TransactionPart['type']>): Result<CommandResult | undefined, KernelError> {
    const { draft } = this;
    assert(part.tenantId === this.tenantId, 'a transaction is about one tenant');
    const after = this.parts.push(part);
    const { deferredCount } = draft;
    rowChecks.bytesLeft = checkedBytesMax.write;
    this.isWriting = true;
    const problem = handlerOf(part).apply(draft, part);
    draft.attributeDeferred(deferredCount, 'commands', after - 1);
    if (problem !== undefined) this.rejection = within(`commands[${after - 1}]`, problem);
    if (rowChecks.bytesLeft < 0) draft.context.mutationWriter?.abandon();
    this.isWriting = false;
    const { result } = draft.context;
    draft.context.result = undefined;
    if (problem !== undefined) return err(problem);
    if (result === undefined || ('inserted' in result && !('row' in result))) return ok(undefined);
    // The limits of an op can end a search early, which matters if the run is logged as commands.
    if (this.run === undefined || 'more' in result) this.reads.push({ after, digest: writeDigest(result) });
    return ok(result);
  }
}
