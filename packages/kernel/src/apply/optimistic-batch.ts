import type { KernelError, Outcome, Parsed } from '@kimberlite/language';
import { type MutationChanges, runOf } from '@kimberlite/language/commands';
import { Draft } from '../draft/draft.ts';
import type { SealedRuns } from '../mutations/sealed-run.ts';
import { storeChanges, storeSealed } from '../mutations/store-mutation.ts';
import type { KernelState } from '../state/state.ts';
import { dropEdit } from '../storage/collections/ordered-map.ts';
import { Batch, type CommittedCommand } from './apply.ts';

const misfit = new Error('the changes of a run do not fit the state');

/**
 * A batch that stores the runs of mutations without a savepoint for each. Once a run's guard holds, only damage or the cluster's
 * budget can reject it. The batch then starts again as an ordinary one, so the results are always equal. Read its effects last.
 */
export class OptimisticBatch extends Batch {
  private readonly firstState: KernelState;
  private readonly firstPrevious: Outcome | undefined;
  private readonly sealed: SealedRuns | undefined;
  /** The commands so far, each followed by its denial. Null once the batch has started again. */
  private applied: (CommittedCommand<Parsed> | KernelError | undefined)[] | null = [];

  /** `sealed` has the runs that this replica has made for the op, as its primary. */
  constructor(state: KernelState, previous?: Outcome, onTextWork?: (work: number) => void, sealed?: SealedRuns) {
    super(state, previous, onTextWork);
    this.firstState = state;
    this.firstPrevious = previous;
    this.sealed = sealed;
  }

  override applyParsed(entry: CommittedCommand<Parsed>, denial?: KernelError): Outcome {
    const { draft, applied } = this;
    applied?.push(entry, denial);
    const run = entry.command.type === 'Transaction' ? runOf(entry.command) : undefined;
    if (run === undefined || applied === null) return super.applyParsed(entry, denial);
    const { tenantId } = entry.command as Parsed<'Transaction'>;
    const own = this.sealed?.get(run.position);
    const sealed = own?.compareWith(tenantId, run) === true ? own.changes : null;
    draft.context.storeOrThrow = (changes: MutationChanges): void => {
      const fits = sealed === null ? storeChanges(draft, tenantId, changes) : storeSealed(draft, tenantId, sealed);
      if (!fits) throw misfit;
    };
    try {
      return super.applyParsed(entry, denial);
    } catch (error) {
      if (error !== misfit) throw error;
      return this.startAgain(applied);
    } finally {
      draft.context.storeOrThrow = undefined;
    }
  }

  private startAgain(applied: readonly unknown[]): Outcome {
    const { edit, context } = this.draft;
    dropEdit(edit);
    this.draft = new Draft(this.firstState);
    this.draft.context.onTextWork = context.onTextWork;
    this.previous = this.firstPrevious;
    this.applied = null;
    for (let i = 0; i < applied.length; i += 2)
      super.applyParsed(applied[i] as CommittedCommand<Parsed>, applied[i + 1] as KernelError | undefined);
    return this.previous as Outcome;
  }
}
