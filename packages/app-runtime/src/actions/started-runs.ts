import { randomInt } from 'node:crypto';
import { unreachable } from '@kimberlite/base';
import type { Account } from '@kimberlite/base/internal';
import type { Action, FunctionCaller } from '@kimberlite/functions';
import { shortened } from '@kimberlite/functions/runtime';
import type { ActionEnd, ActionPort } from '@kimberlite/host';
import { ActionRuns, type ActionRunsOptions } from './action-runs.ts';
import type { RunEnd } from './protocol/messages.ts';
import { Reruns } from './reruns.ts';
import type { Launch } from './supervisor.ts';

/**
 * The separate process for background actions ends after this long without work. The time is generous, because the next
 * attempt must then wait for the module to load.
 */
const idleMsMax = 600_000;
/**
 * The most jitter that is added to a retry delay, in thousandths of the delay. Jitter never shortens a delay, so the
 * retries still span as long an outage as the application planned for.
 */
const jitterPermilleMax = 500;

/**
 * All started actions count as one account for a node's slots. The dispatcher divides that share between the tenants.
 */
const started: Account = { tenant: 'started', caller: 'started' };

function endOfAttempt(end: RunEnd, hasJitter: boolean): ActionEnd {
  switch (end.type) {
    case 'ok':
      return { type: 'ok' };
    case 'rejected':
      return { type: 'failed', message: shortened(`rejected with ${end.json}`), isFinal: true };
    case 'refused':
      return { type: 'failed', message: end.message, isFinal: true };
    case 'failed':
      return {
        type: 'failed',
        message: shortened(end.message),
        jitterPermille: hasJitter ? randomInt(jitterPermilleMax) : 0,
      };
    case 'interrupted':
    case 'notRun':
      return { type: 'notRun' };
    default:
      return unreachable(end);
  }
}

/**
 * Runs the attempts of started actions, which mutations queue to run in the background. If they have a separate child
 * process, it starts on demand and ends when idle.
 */
export class StartedRuns implements ActionPort {
  /**
   * The attempts that run in the separate process for started actions. Some may remain after a reload to a module that
   * uses no such process.
   */
  readonly own: ActionRuns;
  private shared: ActionRuns | null;
  private readonly reruns: Reruns;
  private readonly hasJitter: boolean;
  private actions: ReadonlyMap<string, Action> = new Map();
  private launch: Launch | null = null;
  /**
   * The timer that ends the separate process when it is idle. Set while such a process exists for the current module.
   */
  private idle: NodeJS.Timeout | undefined;

  constructor(options: ActionRunsOptions, hasJitter: boolean, shared: ActionRuns | null) {
    this.shared = shared;
    this.hasJitter = hasJitter;
    this.own = new ActionRuns(options);
    this.reruns = new Reruns(() => {
      if (this.launch === null) return null;
      const spare = new ActionRuns(options);
      spare.supervisor.replace(this.launch);
      return spare;
    });
  }

  /** Where new attempts run. */
  get runs(): ActionRuns {
    return this.shared ?? this.own;
  }

  get hasOwnProcess(): boolean {
    return this.shared === null;
  }

  /** The attempts outside the shared process. */
  get active(): number {
    return this.own.slots.used + this.reruns.size;
  }

  /**
   * Switches to the actions of a newly loaded module. Running attempts finish with the previous module, in the process
   * where they began.
   */
  use(actions: ReadonlyMap<string, Action>, launch: Launch | null, shared: ActionRuns | null): void {
    this.shared = shared;
    this.actions = actions;
    this.launch = actions.size === 0 ? null : launch;
    this.retire();
  }

  names(): readonly string[] {
    return [...this.actions.keys()];
  }

  limits(name: string): Action | undefined {
    const action = this.actions.get(name);
    return (action?.concurrency ?? action?.perSecond) === undefined ? undefined : action;
  }

  free(): number {
    this.keepProcess();
    return this.launch !== null && this.runs.supervisor.isReady
      ? Math.max(0, this.runs.slots.available(started) - this.reruns.size)
      : 0;
  }

  readonly run: ActionPort['run'] = (attempt, done) => {
    const definition = this.actions.get(attempt.name);
    if (definition === undefined) {
      done({ type: 'notRun' });
      return () => {};
    }
    // Make sure that there is a process: a reload may have retired it while the lease was replicating.
    this.keepProcess();
    const job = { mayRepeat: true, ...attempt, caller: attempt.caller as FunctionCaller };
    const abort = this.reruns.run(this.runs, { job, definition, account: started }, (end) =>
      done(endOfAttempt(end, this.hasJitter)),
    );
    return () => abort('the action was cancelled, or this node is no longer the primary');
  };

  async stop(): Promise<void> {
    this.launch = null;
    clearTimeout(this.idle);
    await Promise.all([this.own.stop(0), this.reruns.stop()]);
  }

  private keepProcess(): void {
    if (this.launch === null || !this.hasOwnProcess) return;
    if (this.idle === undefined) this.own.supervisor.replace(this.launch);
    clearTimeout(this.idle);
    this.idle = setTimeout(() => (this.active > 0 ? this.keepProcess() : this.retire()), idleMsMax).unref();
  }

  private retire(): void {
    clearTimeout(this.idle);
    this.idle = undefined;
    this.own.supervisor.replace(null);
  }
}
