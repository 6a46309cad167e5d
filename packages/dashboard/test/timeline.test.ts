import { expect, it } from 'vitest';
import { loadSeries } from '../src/app/cluster/load-series.ts';
import { type NodeSample, Timeline } from '../src/app/cluster/timeline.ts';
import type { NodeView } from '../src/app/session/cluster-survey.ts';

function node(replica: number, timesMs: readonly number[]): NodeView {
  const events = timesMs.map((timeMs, sequence) => ({ sequence, timeMs, kind: 'view', level: 'warn', message: 'm' }));
  return { replica, overview: { run: `run-${replica}`, events, samples: [] } } as unknown as NodeView;
}

it('merges what several nodes saw at one time, and keeps it after they are gone', () => {
  const timeline = new Timeline();
  const nodes = [node(1, [1000, 2000]), node(0, [1100, 60_000])];
  for (const answered of [nodes, nodes, []]) timeline.add({ cluster: 'a', timeMs: 60_000, nodes: answered });
  expect(timeline.events().map(({ timeMs, replicas }) => [timeMs, replicas])).toEqual([
    [60_000, [0]],
    [2000, [1]],
    [1000, [0, 1]],
  ]);
  timeline.add({ cluster: 'b', timeMs: 61_000, nodes: [] });
  expect(timeline.events()).toEqual([]);
});

it('counts a command once, adds up reads, and takes the slowest latency', () => {
  const sample = (replica: number, timeMs: number, p99Ms: number) =>
    ({ replica, timeMs, commandsPerSecond: 100, readsPerSecond: 10, write: { medianMs: 1, p99Ms } }) as NodeSample;
  const series = loadSeries([sample(0, 98_100, 2), sample(0, 99_100, 3), sample(1, 98_500, 7)], 100_500);
  expect(series.commandsPerSecond.slice(-2)).toEqual([null, 100]);
  expect([series.readsPerSecond.at(-1), series.writeP99Ms.at(-1), series.readP99Ms.at(-1)]).toEqual([20, 7, null]);
});
