import type { FunctionRun, Functions } from '@kimberlite/functions/runtime';
import { Durations } from '@kimberlite/node-base/durations';
import type { FunctionTotals } from '@kimberlite/wire';
import type { RuntimeMetrics } from '../ports/metrics.ts';

interface Tally {
  readonly kind: FunctionRun['kind'];
  readonly runs: Record<FunctionRun['outcome'], number>;
  readonly durations: Durations;
}

/** Counts runs by function. Only the current module's names are labels, so callers cannot add series. */
export class FunctionMetrics {
  private tallies: ReadonlyMap<string, Tally> = new Map();
  private readonly metrics: RuntimeMetrics;

  constructor(metrics: RuntimeMetrics) {
    this.metrics = metrics;
    metrics.watchLabelledCounter('function_runs_total', ['function', 'outcome'], () =>
      [...this.tallies].flatMap(([name, { runs }]) =>
        Object.entries(runs).map(([outcome, value]) => ({ labels: { function: name, outcome }, value })),
      ),
    );
    metrics.watchDurations('function_duration_seconds', () =>
      [...this.tallies].map(([name, { durations }]) => ({ labels: { function: name }, durations })),
    );
  }

  /**
   * Switches to a newly loaded module. A function that remains keeps its counts. A new one is exported with zeros, so
   * that an alert sees its first failure as an increase.
   */
  load(functions: Functions): void {
    const tallyOf = (name: string): Omit<Tally, 'kind'> =>
      this.tallies.get(name) ?? { runs: { ok: 0, rejected: 0, refused: 0, failed: 0 }, durations: new Durations() };
    this.tallies = new Map(Object.entries(functions).map(([name, { kind }]) => [name, { ...tallyOf(name), kind }]));
  }

  add({ name, outcome, tookMs, full }: FunctionRun): void {
    // The host counts the requests that it refuses. It admits a mutation, because only the run shows whether data grows.
    if (full !== undefined) this.metrics.count(full === 'heap' ? 'heap_refusals_total' : 'disk_refusals_total', 1);
    const tally = this.tallies.get(name);
    if (tally === undefined) return;
    tally.runs[outcome] += 1;
    tally.durations.add(tookMs * 1000);
  }

  totals(): readonly FunctionTotals[] {
    return [...this.tallies].map(([name, { kind, runs, durations }]) => ({
      name,
      kind,
      ...runs,
      tookMs: durations.sumUs / 1000,
    }));
  }
}
