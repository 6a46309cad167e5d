import { describe, expect, it } from 'vitest';
import { buildTimeline, type DrillReport, type Recorded, type Recording } from '../src/index.ts';
import { checkObjective } from '../src/report.ts';

const call = (invokedAt: number, returnedAt: number, more: Partial<Recorded> = {}): Recorded => ({
  ...{ client: 0, kind: 'write', key: 'r0', value: 1, outcome: 'ok' },
  ...{ invokedAt, returnedAt, ...more },
});
const timelineOf = (recording: Partial<Recording>) =>
  buildTimeline({ history: [], spans: [{ from: 1000, to: 1200 }], changes: [], views: [], ...recording });

describe('a timeline', () => {
  it('gives rates and percentiles of the calls that returned in each bucket', () => {
    const writes = Array.from({ length: 100 }, (_, index) => call(1060 - (index + 1), 1060));
    const { bucketMs, buckets } = timelineOf({ history: [...writes, call(1000, 1160, { kind: 'read' })] }) ?? {};
    expect(bucketMs).toBe(50);
    expect(buckets?.map((bucket) => bucket?.writes.perSecond)).toEqual([0, 2000, 0, 0]);
    expect(buckets?.[1]?.writes.latencyMs).toEqual({ p50: 50, p99: 99 });
    expect(buckets?.[3]?.reads).toEqual({ perSecond: 20, latencyMs: { p50: 160, p99: 160 } });
  });

  it('tells a pause of the load from an outage, and rates a partial bucket by its time under load', () => {
    const spans = [
      { from: 1000, to: 1025 },
      { from: 1150, to: 1200 },
    ];
    const buckets = timelineOf({ spans, history: [call(1000, 1010)] })?.buckets;
    expect(buckets?.map((bucket) => bucket?.writes.perSecond)).toEqual([40, undefined, undefined, 0]);
  });

  it('counts errors by outcome and code, at the time when they failed', () => {
    const timeout = { outcome: 'unknown', code: 'Timeout', failedAt: 1060 } as const;
    const history = [
      call(1000, Number.POSITIVE_INFINITY, { ...timeout, error: 'first' }),
      call(1000, Number.POSITIVE_INFINITY, { ...timeout, kind: 'insert', error: 'second' }),
      call(1000, 1110, { outcome: 'not-applied', code: 'Timeout', failedAt: 1110, error: 'third' }),
    ];
    const { errors, buckets } = timelineOf({ history }) ?? {};
    expect(errors).toEqual([
      { call: 'write', outcome: 'unknown', code: 'Timeout', count: 2, example: 'first' },
      { call: 'write', outcome: 'not-applied', code: 'Timeout', count: 1, example: 'third' },
    ]);
    expect(buckets?.map((bucket) => bucket?.failedPerSecond)).toEqual([0, 40, 20, 0]);
  });

  it('shows an outage that is shorter than a bucket', () => {
    const states = [
      [900, 'primary'],
      [1060, 'unreachable'],
      [1070, 'backup'],
    ] as const;
    const changes = states.map(([at, state]) => ({ at, state, replica: 2, isRestart: false }));
    expect(timelineOf({ changes })?.nodes).toEqual([
      { replica: 2, states: ['primary', 'unreachable', 'backup', 'backup'] },
    ]);
  });
});

describe('an objective for the write gap', () => {
  const passed = { verdict: 'pass', problems: [], faults: [{ startedAt: 90, endedAt: 200 }] } as unknown as DrillReport;
  const spans = [
    { from: 0, to: 400 },
    { from: 5000, to: 5400 },
  ];

  it.each([
    ['is met at the limit, however long the load pauses', [100, 300, 5100, 5300], null],
    ['is missed during a fault', [100, 301, 5100, 5300], 'gap of 201 ms exceeds the objective of 200 ms.*fault 1'],
    ['is missed between faults', [100, 300, 5050, 5350], 'gap of 300 ms .*outside the measured faults'],
    ['is missed when writes never resume', [100, 300, 5100], 'gap of 300 ms'],
  ])('%s', (_name, writtenAt, problem) => {
    expect(checkObjective(passed, { spans, writtenAt }, 200)).toMatchObject({
      verdict: problem === null ? 'pass' : 'fail',
      problems: problem === null ? [] : [expect.stringMatching(problem)],
      objective: { maxGapMs: 200, isMet: problem === null },
    });
  });
});
