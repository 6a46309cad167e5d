import type { Durations } from '@kimberlite/node-base/durations';

type Labels = Readonly<Record<string, string>>;

/** Where the runtime registers its metrics. Each `read` is called at every scrape. */
export interface RuntimeMetrics {
  count(name: string, by: number): void;
  watchGauge(name: string, read: () => number): void;
  watchLabelled(name: string, label: string, read: () => Iterable<readonly [string, number]>): void;
  watchLabelledCounter(
    name: string,
    labelNames: readonly string[],
    read: () => Iterable<{ readonly labels: Labels; readonly value: number }>,
  ): void;
  watchDurations(name: string, read: () => readonly { readonly labels: Labels; readonly durations: Durations }[]): void;
}
