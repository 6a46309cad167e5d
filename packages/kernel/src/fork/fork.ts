import { applyOne } from '../commands/apply.ts';
import { countCommand, rateWaitUs } from '../commands/rate-quota.ts';
import type { DueCall } from '../commands/run-scheduled.ts';
import { fireInTurns } from '../commands/timers.ts';
import { beginCommand, beginTenant } from '../commands/write-limits.ts';
import { forkBranch } from '../collections/ordered-map.ts';
import type { ClientCommand, TimerRun } from '../command.ts';
import { callNotRun } from '../rejections/reject-call.ts';
import { Draft } from '../state/draft.ts';
import { recall } from '../state/idempotency.ts';
import type { KernelState } from '../state/state.ts';
import { utf8Key } from '../values/key.ts';
import { Recording } from './recording.ts';
import { parseCommand } from '../shapes/parse-command.ts';

/** The op that a fork stands for. */
export interface ForkedOp {
  readonly op: number;
  readonly timestamp: number;
  readonly version: number;
}

/** Returned to a savepoint to roll it back. */
const rollBack = callNotRun();

/**
 * A private continuation of a state, on which the primary runs the functions of its next op. Each run sees the ones before it. The
 * fork only reads what the state holds, so it can be abandoned in the middle of any call. It is valid until the state is written.
 *
 * No outcome depends on a fork: the log checks every read again. It keeps no history, and its positions can be too low.
 */
export class Fork {
  private readonly draft: Draft;

  constructor(state: KernelState, { op, timestamp, version }: ForkedOp) {
    this.draft = new Draft({ ...state, branch: forkBranch });
    this.draft.enterOp(op);
    this.draft.timestamp = timestamp;
    this.draft.version = version;
  }

  /** Bytes of the rows and messages that have been written. */
  get writtenBytes(): number {
    return this.draft.storedChangeBytes;
  }

  /** Applies a command that shares the op with the functions. */
  apply(command: ClientCommand): void {
    const { draft } = this;
    const { position, op, timestamp, version } = draft;
    applyOne(draft, { position: position + 1, op, timestamp, session: 0, command: parseCommand(command), version });
  }

  /** Passes over commands that no function can see. */
  skip(commands: number): void {
    this.draft.position += commands;
  }

  /** Whether the log would answer a call without its run: the tenant is missing or over its rate, or the key has an outcome. */
  needsNoRun(tenantId: number, idempotencyId: string | undefined): boolean {
    const { draft } = this;
    if (draft.tenant(tenantId) === undefined || rateWaitUs(draft, tenantId) > 0) return true;
    return idempotencyId !== undefined && recall(draft, tenantId, utf8Key(idempotencyId)) !== undefined;
  }

  /** Records one transaction. Its writes stay in the fork if `run` returns true, which it must not do after a rejected write. */
  record(tenantId: number, run: (recording: Recording) => boolean): void {
    const { draft } = this;
    draft.position += 1;
    beginTenant(draft, tenantId);
    const recording = new Recording(draft, tenantId);
    if (draft.atomically(() => (run(recording) ? undefined : rollBack), null) !== undefined) return;
    countCommand(draft, { type: 'Transaction', tenantId, if: [], commands: recording.commands });
    draft.effects.length = 0;
  }

  /** Does the work of a TimerFired. `run` records each due mutation, or returns undefined to leave its timer due. */
  fireTimers(run: (due: DueCall, recording: Recording) => TimerRun | undefined): void {
    const { draft } = this;
    draft.position += 1;
    fireInTurns(draft, (due) => {
      let recorded: TimerRun | undefined;
      const { spent } = draft;
      beginCommand(draft);
      // The timer then applies the recorded transaction, exactly as it will in the log.
      draft.atomically(() => {
        recorded = run(due, new Recording(draft, due.tenantId));
        return rollBack;
      }, null);
      draft.spent = spent;
      return recorded;
    });
  }
}
