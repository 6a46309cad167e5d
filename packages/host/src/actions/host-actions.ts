import type { ActionQueue } from '@kimberlite/adapter';
import { assert } from '@kimberlite/base';
import { logTimeUs, type Replica, whyNotServing } from '@kimberlite/vsr';
import type { HostContext } from '../context/host-context.ts';
import type { Ports } from '../context/ports.ts';
import { Dispatcher } from './dispatcher.ts';
import { unlessLost } from './unless-lost.ts';

/** The longest that a ready action has been waiting, other than for its `concurrency` or `perSecond`. */
export function overdueUs<State>(
  queue: ActionQueue<State>,
  state: State,
  nowUs: number,
  dispatcher: Dispatcher<State> | undefined,
): number {
  let oldestUs = nowUs;
  for (const tenantId of queue.tenants(state)) {
    for (const [name, dueUs] of queue.readyActions(state, tenantId))
      oldestUs = Math.min(oldestUs, Math.max(dueUs, dispatcher?.allowedUs(name) ?? dueUs));
  }
  return nowUs - oldestUs;
}

/**
 * Runs the dispatcher of started actions while the replica is the primary, and reports the actions' metrics on any
 * replica.
 */
export class HostActions<State, E = unknown> {
  private readonly ports: Ports;
  private readonly replica: HostContext<State>['replica'];
  private readonly dispatcher: Dispatcher<State, E> | undefined;
  /** The view in which the dispatcher works. */
  private view: Replica<State>['view'] | null = null;
  private isServing = false;
  /** When the timer fires, by the monotonic clock. */
  private tickAtUs = Number.POSITIVE_INFINITY;

  constructor({ host: { stateMachine, ports, nonce }, replica, post }: HostContext<State, E>) {
    this.ports = ports;
    this.replica = replica;
    const queue = stateMachine.actions;
    if (queue === undefined) return;
    this.watchGauges(queue);
    if (ports.actions === undefined) return;
    this.dispatcher = new Dispatcher({
      queue,
      nonce,
      port: ports.actions,
      logger: ports.journal,
      tickWithin: (delayMs) => this.tickWithin(delayMs),
      propose: (body) => post({ type: 'system-command', body }),
    });
  }

  /** Whether attempts run on this replica, or are about to. */
  get isBusy(): boolean {
    return this.dispatcher?.isBusy === true;
  }

  /**
   * The number of attempts whose outcomes this replica has yet to commit. It is 0 without a quorum, because none can be
   * committed then.
   */
  get unfinished(): number {
    const replica = this.replica();
    return replica === undefined || whyNotServing(replica) === 'unavailable' ? 0 : (this.dispatcher?.unfinished ?? 0);
  }

  /**
   * Begins a rate-limited attempt if one is due. Call it after the clock has skipped ahead. Returns the time of the
   * next such attempt, or `otherUs` if that is earlier.
   */
  checkDue(nowUs: number, otherUs: number | null): number | null {
    const dueUs = this.dispatcher?.dueUs ?? Infinity;
    if (dueUs <= nowUs) this.timerFired();
    return dueUs < (otherUs ?? Infinity) ? dueUs : otherUs;
  }

  /** Begins no more attempts until the returned function is called. */
  pause(): () => void {
    return this.dispatcher?.pause() ?? (() => {});
  }

  /** Call it whenever the replica has handled its pending events. */
  check(replica: Replica<State>): void {
    const { dispatcher } = this;
    if (dispatcher === undefined) return;
    const refusal = whyNotServing(replica);
    const mayRecover = refusal === null || refusal === 'unavailable' || refusal === 'recovering';
    if (this.view !== null && (this.view !== replica.view || !mayRecover)) this.stop();
    if (refusal !== null || !replica.execution.stateLoaded) this.isServing = false;
    // Wait for any command that must come first, such as the one with which a restored cluster skips to new positions.
    else if (!this.isServing && (replica.machine.firstCommand?.(replica.state) ?? null) === null) {
      this.isServing = true;
      this.view = replica.view;
      dispatcher.resume(replica.state);
    }
    if (this.isServing)
      assert(refusal === null && this.view === replica.view, 'only a serving primary dispatches actions');
  }

  applied(effects: readonly E[]): void {
    if (this.isServing) this.dispatcher?.applied(effects);
  }

  stop(): void {
    this.view = null;
    this.isServing = false;
    this.dispatcher?.reset();
  }

  timerFired(): void {
    this.tickAtUs = Number.POSITIVE_INFINITY;
    const replica = this.replica();
    if (replica === undefined || this.view === null) return;
    if (this.isServing) this.dispatcher?.tick(replica.state, this.nowUs(replica));
    else this.dispatcher?.tickStalled(this.nowUs(replica));
  }

  /** The current log time. The replica knows only the time of its last step, so the time since then is added. */
  private nowUs(replica: Replica<State>): number {
    return logTimeUs(replica) + Math.max(0, this.ports.clock.read().monotonicUs - replica.now);
  }

  private tickWithin(delayMs: number): void {
    const atUs = this.ports.clock.read().monotonicUs + delayMs * 1000;
    if (atUs >= this.tickAtUs) return;
    this.tickAtUs = atUs;
    this.ports.timers.set('actions', delayMs);
  }

  private watchGauges(queue: ActionQueue<State>): void {
    const { metrics } = this.ports;
    const reading = (read: (replica: Replica<State>) => number) => (): number => {
      const replica = this.replica();
      return replica?.execution.stateLoaded === true ? unlessLost(() => read(replica), 0) : 0;
    };
    const pending = reading(({ state }) => queue.count(state).pending);
    const failed = reading(({ state }) => queue.count(state).failed);
    const overdue = reading((replica) => overdueUs(queue, replica.state, logTimeUs(replica), this.dispatcher) / 1e6);
    metrics.watchGauge?.('actions_pending', pending);
    metrics.watchGauge?.('actions_failed', failed);
    metrics.watchGauge?.('actions_overdue_seconds', overdue);
  }
}
