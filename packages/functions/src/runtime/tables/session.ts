import { protocolVersion, type Result } from '@kimberlite/base';
import { checkCommand, copyInput, KimberliteError, rejection } from '@kimberlite/client/internal';
import {
  checkPart,
  type CommandResult,
  type KernelError,
  type Parsed,
  parseCommand,
  type Reader,
  type Recording,
  type RelatedQuery,
  type Row,
  type TransactionPart,
  transactionPartsMax,
  transactionReadsMax,
} from '@kimberlite/kernel';
import type { DerivedIds } from '../callers/derived-ids.ts';
import type { ModuleTables } from './module-tables.ts';

/** Why a run cannot go on. */
export interface Problem {
  readonly error: unknown;
  /** Set if the kernel rejected a read or a write. */
  readonly rejected?: { readonly error: KernelError; readonly isWrite: boolean };
}

/** The reads and writes of one run of a handler. The first error ends them, as in a SQL transaction. */
export class Session {
  readonly reader: Reader;
  /** Records a mutation's reads and writes. Null for a query. */
  readonly recording: Recording | null;
  readonly tables: ModuleTables;
  problem: Problem | null = null;
  isOpen = true;
  /**
   * Derives repeatable ids for the actions and timers that this mutation starts. Null unless a timer or an action
   * called it.
   */
  ids: DerivedIds | null = null;
  private reads = 0;
  private readonly nowMs: () => number;
  /** The time in the methods of `tx` that have returned, and the start of one that has not. */
  private spentMs = 0;
  private enteredMs = Number.POSITIVE_INFINITY;

  constructor(reader: Reader, recording: Recording | null, nowMs: () => number, tables: ModuleTables) {
    this.tables = tables;
    this.nowMs = nowMs;
    this.reader = reader;
    this.recording = recording;
  }

  /** Runs one method of the handler's `tx`. */
  step<T>(method: () => T): T {
    const enteredMs = this.enter();
    try {
      return method();
    } catch (error) {
      this.problem ??= { error };
      throw error;
    } finally {
      this.leave(enteredMs);
    }
  }

  /**
   * Checks that `tx` is still usable, and starts timing one of its methods. Hot methods call `enter` and `leave`
   * directly instead of `step`, to avoid creating a closure.
   */
  enter(): number {
    if (!this.isOpen) throw new Error('tx was used after its handler had returned; handlers must be synchronous');
    if (this.problem !== null) throw this.problem.error;
    return (this.enteredMs = this.nowMs());
  }

  leave(enteredMs: number): void {
    this.spentMs += this.nowMs() - enteredMs;
    this.enteredMs = Number.POSITIVE_INFINITY;
  }

  /** The time that the database has taken until `nowMs`, which does not count against the handler. */
  databaseMs(nowMs: number): number {
    return this.spentMs + Math.max(0, nowMs - this.enteredMs);
  }

  /**
   * Unwraps a result from the kernel. An error is thrown, and also recorded so that it fails the call even if the
   * handler catches it.
   */
  take<T>(result: Result<T, KernelError>, isWrite = false): T {
    if (result.ok) return result.value;
    const error = new KimberliteError(rejection(result.error));
    this.problem = { error, rejected: { error: result.error, isWrite } };
    throw error;
  }

  countRead(): void {
    if (++this.reads <= transactionReadsMax - transactionPartsMax) return;
    throw new RangeError(
      `a function may read ${transactionReadsMax - transactionPartsMax} times; read many rows with one query`,
    );
  }

  /** Whether this run has written to the table. */
  hasWritten(table: string): boolean {
    return this.recording?.writes.some((part) => 'table' in part && part.table === table) === true;
  }

  /** Whether a result has the `$version` of a row that this run has written, perhaps by a cascade. */
  showsOwnVersion(rows: readonly Row[], asked: true | RelatedQuery): boolean {
    const { recording } = this;
    if (recording === null || recording.writes.length === 0) return false;
    if (rows.some((row) => row['$version'] === recording.position)) return true;
    return Object.entries(asked === true ? {} : (asked.with ?? {})).some(([name, related]) =>
      this.showsOwnVersion(
        rows.flatMap((row) => (row[name] ?? []) as unknown as readonly Row[]),
        related,
      ),
    );
  }

  write(command: object): CommandResult | undefined {
    return this.apply(parseCommand(this.check(command)));
  }

  /** Validates a write. It returns a copy, because the handler could change its objects before they are logged. */
  check(command: object): TransactionPart {
    const { tenantId } = this.writable();
    const mistake = checkCommand(command);
    if (mistake !== null) throw new KimberliteError(mistake);
    return this.take(checkPart(copyInput(command), tenantId, protocolVersion, false));
  }

  apply(part: Parsed<TransactionPart['type']>): CommandResult | undefined {
    const recording = this.writable();
    if ('returning' in part && part.returning !== true && part.returning?.includes('$version')) throw unknownVersion();
    if (this.ids !== null && 'returning' in part && (part.type === 'UpdateWhere' || part.type === 'DeleteWhere'))
      this.ids.noteSearch();
    return this.take(recording.writeParsed(part), true);
  }

  writable(): Recording {
    const { recording } = this;
    if (recording === null) throw new TypeError('a query cannot write; define the function with mutation');
    if (recording.writes.length === transactionPartsMax) {
      throw new RangeError(
        `a mutation may write ${transactionPartsMax} times; use insertMany, updateWhere or deleteWhere`,
      );
    }
    return recording;
  }
}

export const unknownVersion = (): TypeError =>
  new TypeError(
    "a mutation cannot read the $version of a table that it writes; the call's position becomes the version",
  );
