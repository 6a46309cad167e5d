import type { Transaction, TransactionPart } from './command.ts';
import type { StoredRejection } from './stored-rejection.ts';
import type { Packed } from '../packed/row-view.ts';
import type { Lanes } from '../values/value.ts';

// The run of a mutation as the primary logs it from protocol version 4. No client's command can hold one.

/** What a run has done. */
export interface MutationChanges {
  /** The type of each of the handler's writes. */
  readonly parts: readonly Pick<TransactionPart, 'type'>[];
  /** What it has used of its op's limits. */
  readonly work: number;
  readonly surcharge: number;
  /** Why one of the writes was rejected. There are then no entries. */
  readonly rejection: StoredRejection | undefined;
  /** The entries, as `MutationWriter` wrote them. */
  readonly memory: Packed;
  readonly from: number;
  readonly to: number;
}

export interface LoggedMutation {
  /** The position that it ran at. */
  readonly position: number;
  /** The `tenantDigest` that it ran on. Null if it ran on the result of the run at the previous position. */
  readonly digest: Lanes | null;
  /** Null if its transaction has the commands instead. */
  readonly changes: MutationChanges | null;
}

/** A transaction that consists of a run and its ending. */
export interface LoggedCall extends Omit<Transaction, 'if' | 'commands' | 'reads'> {
  readonly if: readonly never[];
  readonly commands: readonly never[];
  readonly result: string;
  readonly run: LoggedMutation;
}

/** A transaction's logged run, if any. The type `Transaction` omits `run`, because clients use that type too. */
export const runOf = (transaction: object): LoggedMutation | undefined => (transaction as Partial<LoggedCall>).run;

export const guardedBy = <T extends object>(run: LoggedMutation, transaction: T): T => ({ run, ...transaction });

/** The writes that a transaction counts for. */
export const partsOf = (transaction: { readonly commands: MutationChanges['parts'] }): MutationChanges['parts'] =>
  runOf(transaction)?.changes?.parts ?? transaction.commands;
