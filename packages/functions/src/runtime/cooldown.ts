import type { Call } from './runner.ts';

/** No handler starts for this long after a termination, so that the node sends its heartbeats between two of them. */
const everyCallMs = 30;
/** One caller's runs of that function wait longer, which limits their terminations to a quarter of the time. */
const sameCallMs = 300;

const keyOf = ({ tenantId, name, caller }: Call): string => JSON.stringify([tenantId, name, caller.id]);

/** Holds calls back after a handler has been terminated. They end as not run, and their clients send them again. */
export class Cooldown {
  private readonly nowMs: () => number;
  /** The recent terminations, oldest first. */
  private recent: { readonly key: string; readonly atMs: number }[] = [];

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  start(call: Call): void {
    this.recent.push({ key: keyOf(call), atMs: this.nowMs() });
  }

  holds(call: Call): boolean {
    if (this.recent.length === 0) return false;
    const nowMs = this.nowMs();
    this.recent = this.recent.filter(({ atMs }) => nowMs - atMs < sameCallMs);
    // A timer that waits keeps the tenant's later timers waiting too.
    const key = call.caller.role === 'timer' ? null : keyOf(call);
    return this.recent.some((ended) => nowMs - ended.atMs < everyCallMs || ended.key === key);
  }
}
