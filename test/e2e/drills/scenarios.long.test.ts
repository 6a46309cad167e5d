import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { obstacleToVolumes, runScenario, type ScenarioName, type ScenarioOptions } from '@kimberlite/drill';
import { afterAll, describe, expect, it, vi } from 'vitest';
import type { Inject } from '../../../packages/drill/src/faults.ts';
import { Rig } from '../../../packages/drill/src/rig/rig.ts';
import { drillCluster } from '../../../packages/drill/src/scenario.ts';
import { noisyFunctions } from '../../../packages/drill/src/scenarios/noisy-tenant/function-noise.ts';
import { noisyTenant } from '../../../packages/drill/src/scenarios/noisy-tenant/noisy-tenant.ts';
import {
  abortsStartedActions,
  acknowledgesEarly,
  patchedCopy,
  readsWithoutRound,
  shippedBin,
  skipsSyncs,
} from './patched-copy.ts';

// One short round of a scenario for each way of injecting faults. `kimberlite drill --all` runs them all.

vi.setConfig({ testTimeout: 900_000 });

const scratch = mkdtempSync(join(tmpdir(), 'kimberlite-scenarios-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

const short = (more: Partial<ScenarioOptions> = {}): ScenarioOptions => ({
  bin: shippedBin,
  // The preload's path passes through NODE_OPTIONS, which splits at spaces.
  directory: mkdtempSync(join(scratch, 'a drill-')),
  nodes: 3,
  rounds: 1,
  acknowledgedMin: 50,
  pauseMs: 0,
  ...more,
});

/** Each restart waits for 100 reads. Calls are slow during a flood, so too few at once would look like a stall. */
const besideFlood = { clients: 1, concurrency: 8 };

describe('a drill passes, with evidence of its fault', () => {
  it.each<[ScenarioName, Partial<ScenarioOptions>, RegExp]>([
    ['partition-primary', { secure: true }, /^[1-9]\d* bytes were held back; the view rose/],
    ['failed-sync', {}, /one sync failed with EIO and the node stopped itself/],
    ['grow-and-shrink', {}, /then \[0, 1, 2, 3, 4\] in epoch 4, then \[\d, 3, 4\] in epoch 6/],
    ['lost-quorum', { nodes: 5 }, /the most advanced of 2 survivor.*had every write up to it/],
    ['old-snapshot', {}, /reported its old copy at op \d+; no primary was chosen until node \d returned/],
    ['lost-zone', {}, /without zone a, zone [bc] took over and writes took \d+ ms.*the primary returned/],
    ['move-tenant', { secure: true, workload: 'mixed' }, /^killed the command at [1-9]\d* copied rows.* moved back/],
    ['overload', {}, /of which [1-9]\d* were refused as overloaded/],
    [
      'web-flood',
      besideFlood,
      /[1-9]\d* slow downloads.* started [1-9]\d* actions; [1-9]\d* moved.* [1-9]\d* sign-ins succeeded/,
    ],
  ])('%s %j', async (name, options, evidence) => {
    expect(await runScenario(name, short(options))).toMatchObject({
      verdict: 'pass',
      problems: [],
      faults: [{ kind: name, evidence: expect.stringMatching(evidence) }],
    });
  });
});

it('cold-start times the first write, and reads stored data from the disks', async () => {
  const report = await runScenario('cold-start', short({ dataBytes: 4 * 2 ** 20, cacheBytes: 2 ** 19 }));
  expect(report).toMatchObject({
    problems: [],
    faults: [{ evidence: expect.stringMatching(/^with 4 MiB of rows, the first new write was acknowledged \d+ ms/) }],
    kinds: [{ kind: 'stored data', seen: { rows: 4096 } }],
  });
  expect(report.kinds[0]?.seen['segment reads']).toBeGreaterThan(0);
});

it('noisy-tenant drains its backlog, loses no message and measures every delay', async () => {
  const options = short({ clients: 1, concurrency: 2 });
  const rig = await Rig.create({ functions: noisyFunctions }, options);
  rig.cluster.startAll();
  // The delays depend on the machine, so they are not judged here.
  const fault = noisyTenant({ scale: 0.05, judge: () => [] });
  const inject: Inject = async (stage, round) => ({ kind: 'noisy', ...(await fault({ ...stage, rig }, round)) });
  const drill = drillCluster({ name: 'noisy', inject }, rig.cluster, { ...options, rig, tenantId: 1 });
  const evidence =
    /51 timers, 500 expiries, [1-9]\d* applied and [1-9]\d* rejected .* 50 subscriptions, [1-9]\d* slow, [1-9]\d* failing and [1-9]\d* oversized.* timer [1-9]\d* ms, lock [1-9]/;
  expect(await drill.finally(() => rig.close())).toMatchObject({
    verdict: 'pass',
    problems: [],
    faults: [{ evidence: expect.stringMatching(evidence) }],
  });
});

describe('a drill fails', () => {
  it('when the isolated primary answers reads', async () => {
    const bin = patchedCopy(join(scratch, 'reads'), readsWithoutRound);
    const report = await runScenario('partition-primary', short({ bin }));
    expect(report).toMatchObject({ verdict: 'fail', linearizable: false, lost: 0 });
  });

  it('when the isolated primary acknowledges writes', async () => {
    const bin = patchedCopy(join(scratch, 'writes'), acknowledgesEarly);
    const report = await runScenario('partition-primary', short({ bin }));
    expect(report.verdict).toBe('fail');
    expect(report.lost).toBeGreaterThan(0);
  });

  it('when a stopping primary aborts its started actions', async () => {
    const bin = patchedCopy(join(scratch, 'actions'), abortsStartedActions);
    const report = await runScenario('web-flood', short({ bin, ...besideFlood }));
    expect(report.problems).toEqual([expect.stringContaining('started actions ran again')]);
  });

  it('when nodes that do not sync their writes lose power', async ({ skip }) => {
    if ((await obstacleToVolumes()) !== null) skip();
    const bin = patchedCopy(join(scratch, 'syncs'), skipsSyncs);
    expect((await runScenario('power-cut', short({ bin }))).verdict).toBe('fail');
  });

  it('when its fault misses the cluster', async () => {
    const options = short();
    // Without proxies, the delay applies to no connection.
    const rig = await Rig.create({}, options);
    rig.cluster.startAll();
    const drill = drillCluster('slow-network', rig.cluster, { ...options, rig, tenantId: 1 });
    expect(await drill.finally(() => rig.close())).toMatchObject({
      verdict: 'fail',
      problems: [expect.stringContaining('the fault did not take effect')],
    });
  });
});
