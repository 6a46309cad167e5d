import { setTimeout as sleep } from 'node:timers/promises';
import type { Database } from '@kimberlite/client';
import { askWhole } from '@kimberlite/tooling';
import type { TimerState } from './timer-runs.ts';
import { type ActionRow, type TimerRow, WorkLedger } from './work-ledger.ts';

const pollMs = 300;
/**
 * The pause between polls is `factor` times the last poll's duration, up to `msMax`, so that polling large tables adds
 * little load.
 */
const rest = { factor: 4, msMax: 5000 } as const;
/** Work that is due this soon after the users have stopped must finish too. */
const soonUs = 5_000_000;
/**
 * The wait ends once no work has ended for this long. It covers a lost lease and five retries with the default backoff.
 */
const stuckMsDefault = 60_000;
/** How long the drill also waits for further work that the due work has started. Such a chain may never end. */
const chainsMsMax = 20_000;

const actionColumns: (keyof ActionRow)[] = ['runId', 'action', 'state', 'startedAt', 'dueAt', 'lastError'];
const timerColumns: (keyof (TimerRow & TimerState))[] = [
  'timer',
  'state',
  'dueAt',
  'scheduledAt',
  'runs',
  'failures',
  'lastRunAt',
  'lastPosition',
  'lastError',
  'lastErrorPart',
];

/** Polls a tenant's timers and started actions, because system tables cannot be watched. */
export class WorkWatch {
  readonly ledger = new WorkLedger();
  /** The due time up to which `settle` has waited. Until then, nothing counts as stuck. */
  awaitedUs = -Infinity;
  private readonly client: Database;
  private readonly tenantId: number;
  private readonly stopped = new AbortController();
  private readonly polling: Promise<void>;
  private clock = { timestamp: 0, readAtMs: 0 };

  constructor(client: Database, tenantId: number) {
    this.client = client;
    this.tenantId = tenantId;
    this.polling = this.keepPolling();
  }

  /**
   * Waits until the timers and actions that are due have ended or are stuck. Rejects if their tables cannot be read.
   */
  async settle(onWait?: (count: number) => void, stuckMs = stuckMsDefault): Promise<void> {
    this.stop();
    await this.polling;
    await this.poll();
    const dueByUs = this.nowUs + soonUs;
    let owed = this.ledger.unfinished(dueByUs);
    if (owed > 0) onWait?.(owed);
    for (let changedAtMs = performance.now(); ;) {
      const following = this.ledger.unfinished(this.nowUs + soonUs, { withRepeating: false });
      if (owed + following === 0 || performance.now() - changedAtMs > (owed > 0 ? stuckMs : chainsMsMax)) break;
      await sleep(pollMs);
      await this.poll();
      const before = owed;
      owed = this.ledger.unfinished(dueByUs);
      if (owed < before) changedAtMs = performance.now();
    }
    this.awaitedUs = dueByUs;
  }

  stop(): void {
    this.stopped.abort();
  }

  /**
   * Estimates the cluster's time as the last timestamp read plus the time since. Log timestamps do not advance in an
   * idle cluster, and this machine's wall clock may differ from them.
   */
  private get nowUs(): number {
    return this.clock.timestamp + (performance.now() - this.clock.readAtMs) * 1000;
  }

  private async keepPolling(): Promise<void> {
    for (const { signal } = this.stopped; !signal.aborted;) {
      const beganMs = performance.now();
      // Ignore a failed poll, because the drill's fault can outlast a query's timeout.
      await this.poll().catch(() => {});
      const restMs = Math.min(rest.factor * (performance.now() - beganMs), rest.msMax);
      await sleep(Math.max(pollMs, restMs), undefined, { signal }).catch(() => {});
    }
  }

  private async poll(): Promise<void> {
    const read = (table: string, select: readonly string[]) =>
      askWhole(this.client, { tenantId: this.tenantId, table, select });
    const [timers, actions] = await Promise.all([read('$timers', timerColumns), read('$actions', actionColumns)]);
    const { position, timestamp } = timers;
    if (timestamp !== this.clock.timestamp) this.clock = { timestamp, readAtMs: performance.now() };
    this.ledger.observe(actions.rows as unknown as ActionRow[], timers.rows as unknown as TimerRow[], timestamp);
    const reading = { position, timestamp, at: this.clock.readAtMs };
    this.ledger.timerRuns.observe(timers.rows as unknown as TimerState[], reading);
  }
}
