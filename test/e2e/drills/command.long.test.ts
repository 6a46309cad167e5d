import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DrillReport, obstacleToVolumes, scenarios } from '@kimberlite/drill';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { cli } from '../../support/cli.ts';
import { startDev } from '../../support/dev.ts';
import { freeBasePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';
import { DrillPlace } from './drill-place.ts';

vi.setConfig({ testTimeout: 600_000 });

let place: DrillPlace;
beforeEach(() => {
  place = new DrillPlace();
});

describe('--all', () => {
  it('keeps the other results when scenarios cannot run', async () => {
    const out = join(place.path, 'kept');
    const page = join(out, 'report.html');
    const run = place.drill('--all', '--rounds', '1', '--acknowledged', '20', '--out', out, '--report', page, '--json');
    const skipped = ['rolling-upgrade', ...((await obstacleToVolumes()) === null ? [] : ['power-cut'])];
    const [first = '', ...blocked] = Object.keys(scenarios).filter((name) => !skipped.includes(name));
    await until('the first scenario starts', () => existsSync(join(out, first)), 60_000);
    for (const name of blocked) writeFileSync(join(out, name), 'a file in place of a directory');
    expect((await run.ended).code).toBe(1);
    expect(JSON.parse(run.out) as DrillReport[]).toMatchObject([
      { scenario: first, verdict: 'pass' },
      ...blocked.map((scenario) => ({ scenario, verdict: 'fail', error: { code: 'DrillFailed' } })),
      { scenario: 'transfer', verdict: 'pass', faults: [{ kind: 'transfer' }] },
    ]);
    expect(run.err).toContain('rolling-upgrade is skipped');
    expect(readFileSync(page, 'utf8')).toContain(`2 of ${blocked.length + 2} scenarios passed`);
  });
});

it('--noise sets the load of noisy-tenant', async () => {
  const page = join(place.path, 'report.html');
  const run = place.drill('noisy-tenant', '--noise=2', '--rounds=1', '--rate=200', '--report', page, '--json');
  await run.ended;
  // The delays depend on the machine. The report describes the load whether they pass or not.
  expect(run.out).toContain('beside 2020 timers, 20000 expiries');
  expect(readFileSync(page, 'utf8')).toMatch(/Noise \(busy tenants\)(<[^>]*>)+2</);
});

describe('a drill on a running cluster', () => {
  it("kills the primary, and leaves the cluster's tenants unchanged", async () => {
    const dev = await startDev(join(place.path, 'dev'), await freeBasePort());
    const on = ['--endpoints', dev.endpoints, '--json'];
    try {
      await cli(['exec', '{"type":"CreateTenant","tenantId":1,"name":"clinic"}', ...on]);
      const before = place.nodePids();
      const run = place.drill('kill-primary', '--rounds', '1', '--acknowledged', '200', ...on);
      expect((await run.ended).code).toBe(0);
      expect(JSON.parse(run.out)).toMatchObject({ verdict: 'pass', lost: 0, faults: [{ kind: 'kill-primary' }] });
      expect(before.filter((pid) => !place.nodePids().includes(pid))).toHaveLength(1);
      const { out } = await cli(['query', '{"table":"$tenants","select":["tenantId"]}', ...on]);
      expect(JSON.parse(out)).toMatchObject({ rows: [{ tenantId: 1 }] });
    } finally {
      await dev.stop();
    }
  });
});
