import { assert } from '@kimberlite/base';
import type { KernelError, Outcome, Parsed } from '@kimberlite/language';
import { type MutationChanges, runOf } from '@kimberlite/language/commands';
import { isRowWrite } from '../commands/rows/apply-row.ts';
import { repeatedBytesMax } from '../draft/bookkeeping.ts';
import { Draft } from '../draft/draft.ts';
import type { SealedRuns } from '../mutations/sealed-run.ts';
import { storeChanges, storeSealed } from '../mutations/store-mutation.ts';
import type { KernelState } from '../state/state.ts';
import { dropEdit, type Edit } from '../storage/collections/ordered-map.ts';
import { Batch, type CommittedCommand } from './apply.ts';

const misfit = new Error('a command without a savepoint must be undone');

/** What a replica remembers between batches. It affects only their speed. */
export interface Caution {
  /** The number of transactions that must still succeed in a row before transactions run without a savepoint again. */
  transactions: number;
}

/**
 * After a rejected or repeated transaction, `Caution.transactions` is at least `base`, plus `perCommand` for each
 * command that restarting the batch would apply again.
 */
const cautious = { base: 256, perCommand: 32 } as const;

/**
 * A batch that saves time by applying logged mutations without a savepoint for each. Once the tenant is known to be
 * unchanged since the mutation ran, only corruption or the cluster's budget can reject it. If that happens, the batch
 * restarts with savepoints, so its results always equal those of a `Batch`. Read its effects only after the last
 * command.
 *
 * Transactions that write single rows also skip their savepoints, unless one has been rejected recently.
 */
export class OptimisticBatch extends Batch {
  private readonly firstState: KernelState;
  private readonly firstPrevious: Outcome | undefined;
  private readonly sealed: SealedRuns | undefined;
  private readonly caution: Caution | undefined;
  /**
   * The draft's first edit token, while the batch is cheap to restart. Only that edit can be undone cheaply. Null after
   * a command that may be costly to repeat.
   */
  private cheapEdit: Edit | null;
  /**
   * The commands so far, kept for a restart. Each is followed by the `denial` argument that it was applied with. Null
   * once the batch has restarted.
   */
  private applied: (CommittedCommand<Parsed> | KernelError | undefined)[] | null = [];

  /**
   * On the primary, `sealed` holds the rows that it built when it ran this op's mutations, so that they need not be
   * built again.
   */
  constructor(
    state: KernelState,
    previous?: Outcome,
    onTextWork?: (work: number) => void,
    sealed?: SealedRuns,
    caution?: Caution,
  ) {
    super(state, previous, onTextWork);
    this.firstState = state;
    this.firstPrevious = previous;
    this.sealed = sealed;
    this.caution = caution;
    this.cheapEdit = this.draft.edit;
  }

  override applyParsed(entry: CommittedCommand<Parsed>, denial?: KernelError): Outcome {
    const { draft, applied } = this;
    applied?.push(entry, denial);
    const run = entry.command.type === 'Transaction' ? runOf(entry.command) : undefined;
    if (applied === null) return super.applyParsed(entry, denial);
    if (run === undefined) return this.applyPlain(applied, entry, denial);
    this.cheapEdit = null;
    const { tenantId } = entry.command as Parsed<'Transaction'>;
    const own = this.sealed?.get(run.position);
    const sealed = own?.compareWith(tenantId, run) === true ? own.changes : null;
    draft.context.storeOrThrow = (changes: MutationChanges): void => {
      const fits = sealed === null ? storeChanges(draft, tenantId, changes) : storeSealed(draft, tenantId, sealed);
      if (!fits) throw misfit;
    };
    return this.attempt(applied, entry, denial);
  }

  private applyPlain(applied: readonly unknown[], entry: CommittedCommand<Parsed>, denial?: KernelError): Outcome {
    const { draft, caution } = this;
    const { command } = entry;
    const isTransaction = command.type === 'Transaction';
    const isCheap = isTransaction
      ? command.reads === undefined && command.commands.every(isRowWrite)
      : isRowWrite(command);
    // While a background build is running, no command is cheap to repeat, because each also advances the build.
    if (!isCheap || draft.work.size > 0) this.cheapEdit = null;
    // A restart is no longer cheap after half of `repeatedBytesMax`, since the other half is left for this transaction.
    // Nor is it after a rejected command, which may have done much work without changing a byte.
    if (2 * this.changedBytes > repeatedBytesMax || this.previous?.ok === false) this.cheapEdit = null;
    if (!isCheap || !isTransaction || caution === undefined) return super.applyParsed(entry, denial);
    if (caution.transactions === 0 && draft.edit === this.cheapEdit) draft.context.inPlaceOfRollback = misfit;
    const outcome = this.attempt(applied, entry, denial);
    const hasPaidOff = outcome.ok && this.applied !== null;
    const least = hasPaidOff ? 0 : cautious.base + (cautious.perCommand * applied.length) / 2;
    caution.transactions = Math.max(least, caution.transactions - 1);
    return outcome;
  }

  private attempt(applied: readonly unknown[], entry: CommittedCommand<Parsed>, denial?: KernelError): Outcome {
    const { context } = this.draft;
    try {
      return super.applyParsed(entry, denial);
    } catch (error) {
      if (error !== misfit) throw error;
      return this.startAgain(applied);
    } finally {
      context.storeOrThrow = context.inPlaceOfRollback = undefined;
    }
  }

  private startAgain(applied: readonly unknown[]): Outcome {
    assert(this.applied !== null, 'a batch starts again at most once');
    const { edit, context } = this.draft;
    dropEdit(edit);
    this.draft = new Draft(this.firstState);
    this.draft.context.onTextWork = context.onTextWork;
    this.previous = this.firstPrevious;
    this.applied = null;
    for (let i = 0; i < applied.length; i += 2)
      super.applyParsed(applied[i] as CommittedCommand<Parsed>, applied[i + 1] as KernelError | undefined);
    assert(this.previous !== undefined, 'a batch that starts again repeats at least one command');
    return this.previous;
  }
}
