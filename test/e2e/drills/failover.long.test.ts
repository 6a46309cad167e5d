import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type DrillReport, runScenario, type ScenarioName, type ScenarioOptions } from '@kimberlite/drill';
import { afterAll, describe, expect, it } from 'vitest';
import { featureBugs } from './feature-bugs.ts';
import { executedTwice, patchedCopy, readsAtOnce, shippedBin } from './patched-copy.ts';

// Short drills, and injected bugs that must fail them. `failover.test.ts` has the plain kill of the primary.

const scratch = mkdtempSync(join(tmpdir(), 'kimberlite-failover-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

type More = Pick<ScenarioOptions, 'rounds' | 'workload'>;

const drill = (name: ScenarioName, bin: string, more: More) =>
  runScenario(name, {
    bin,
    directory: mkdtempSync(join(scratch, 'drill-')),
    nodes: 3,
    acknowledgedMin: 200,
    ...more,
  });

describe('acknowledged writes apply once and in one order', () => {
  it('through kill -9 of all nodes at once', { timeout: 300_000 }, async () => {
    const report = await drill('kill-all', shippedBin, { rounds: 1 });
    expect(report).toMatchObject({ verdict: 'pass', lost: 0, duplicated: 0, linearizable: true });
  });
});

const kinds = ['transactions', 'watches', 'timers', 'locks'];

describe('transactions, watches, timers and locks', () => {
  it('keep their guarantees through kill -9 of the primary', { timeout: 600_000 }, async () => {
    const report = await drill('kill-primary', shippedBin, { rounds: 1, workload: 'mixed' });
    expect(report).toMatchObject({ verdict: 'pass', problems: [] });
    expect(report.kinds.map(({ kind, violations }) => [kind, violations])).toEqual(kinds.map((kind) => [kind, 0]));
  });

  it('each report a violation when a bug is injected', { timeout: 600_000 }, async () => {
    const bin = patchedCopy(join(scratch, 'features'), featureBugs);
    const report = await drill('kill-primary', bin, { rounds: 2, workload: 'mixed' });
    expect(report).toMatchObject({ verdict: 'fail', lost: 0, duplicated: 0, linearizable: true });
    const broken = report.kinds.filter(({ violations }) => violations > 0);
    expect(broken.map(({ kind }) => kind)).toEqual(kinds);
  });
});

/** The number of one-round drills that an injected bug may survive. Most bugs show in the first two. */
const drillsMax = 20;

async function caught(
  name: ScenarioName,
  bin: string,
  isCaught: (report: DrillReport) => boolean,
): Promise<DrillReport> {
  const missed: string[] = [];
  for (let i = 0; i < drillsMax; i++) {
    const report = await drill(name, bin, { rounds: 1 });
    if (isCaught(report)) return report;
    missed.push(JSON.stringify({ ...report, faults: report.faults.length }));
  }
  throw new Error(`not caught in ${drillsMax} drills:\n${missed.join('\n')}`);
}

describe('a drill fails', () => {
  it('when queries are answered without a confirmation round', { timeout: 600_000 }, async () => {
    const bin = patchedCopy(join(scratch, 'reads'), readsAtOnce);
    const report = await caught('kill-primary', bin, ({ linearizable }) => !linearizable);
    expect(report).toMatchObject({ verdict: 'fail', lost: 0, duplicated: 0 });
    expect(report.problems.join('\n')).toContain('is not linearizable');
  });

  it('when a request is executed twice', { timeout: 600_000 }, async () => {
    const bin = patchedCopy(join(scratch, 'twice'), executedTwice);
    // A storm loses many replies to committed requests, whereas a killed primary seldom loses one.
    const report = await caught('reconnect-storm', bin, ({ duplicated }) => duplicated > 0);
    expect(report).toMatchObject({ verdict: 'fail', lost: 0 });
  });
});
