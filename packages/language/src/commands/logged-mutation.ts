import type { Transaction, TransactionPart } from './command.ts';
import type { StoredRejection } from './stored-rejection.ts';
import type { Packed } from '../packed/row-view.ts';
import type { Lanes } from '../values/value.ts';

// From protocol version 4, the primary runs a mutation and logs the changes of that run, in these types. A client's
// command cannot contain them.

/** What a run has done. */
export interface MutationChanges {
  /** The type of each of the handler's writes. */
  readonly parts: readonly Pick<TransactionPart, 'type'>[];
  /** `work` and `surcharge` are what the run has used of its op's limits `bulkWorkMax` and `searchSurcharge.opMax`. */
  readonly work: number;
  readonly surcharge: number;
  /** Why one of the writes was rejected. There are then no entries. */
  readonly rejection: StoredRejection | undefined;
  /** The changes, as `MutationWriter` encoded them, are the bytes of `memory` between `from` and `to`. */
  readonly memory: Packed;
  readonly from: number;
  readonly to: number;
}

export interface LoggedMutation {
  /** The position that it ran at. */
  readonly position: number;
  /**
   * The hash of the tenant's state (`tenantDigest`) that the mutation ran on. Null if it ran on the result of the
   * mutation at the previous position.
   */
  readonly digest: Lanes | null;
  /** The changes that the mutation made, or null if its transaction lists them as commands instead. */
  readonly changes: MutationChanges | null;
}

/**
 * A logged call of a mutation: a transaction without commands, which carries the run's changes and its result or
 * failure.
 */
export interface LoggedCall extends Omit<Transaction, 'if' | 'commands' | 'reads'> {
  readonly if: readonly never[];
  readonly commands: readonly never[];
  readonly result: string;
  readonly run: LoggedMutation;
}

/** A transaction's logged run, if any. The type `Transaction` omits `run`, because clients use that type too. */
export const runOf = (transaction: object): LoggedMutation | undefined => (transaction as Partial<LoggedCall>).run;

export const guardedBy = <T extends object>(run: LoggedMutation, transaction: T): T => ({ run, ...transaction });

/**
 * A transaction's writes, for counting and classifying them: those of its logged mutation if it has them, or else its
 * commands.
 */
export const partsOf = (transaction: { readonly commands: MutationChanges['parts'] }): MutationChanges['parts'] =>
  runOf(transaction)?.changes?.parts ?? transaction.commands;
