import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { cliInProcess, startCli } from '../../support/cli.ts';
import { repository } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { DrillPlace } from './drill-place.ts';

vi.setConfig({ testTimeout: 180_000 });

// `kimberlite drill`, run as an operator or a script would.

let place: DrillPlace;
beforeEach(() => {
  place = new DrillPlace();
});

const isStopped = (pid: number): boolean => / T /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));

describe('a drill', () => {
  it('prints its report as one JSON document, and leaves no process or file', async () => {
    const run = place.drill('kill-all', '--rounds', '1', '--acknowledged', '200', '--json');
    expect((await run.ended).code).toBe(0);
    const report = JSON.parse(run.out) as Record<string, unknown>;
    expect(report).toMatchObject({
      scenario: 'kill-all',
      verdict: 'pass',
      lost: 0,
      duplicated: 0,
      linearizable: true,
      tested: { cluster: 'scratch', nodes: 3 },
      faults: [{ kind: 'kill-all', replicas: [0, 1, 2] }],
      problems: [],
    });
    expect(report['acknowledged']).toBeGreaterThan(800);
    expect(report['unknown']).toBeTypeOf('number');
    const { p50, max } = report['writeGapMs'] as { p50: number; max: number };
    expect(p50).toBeGreaterThan(0);
    expect(max).toBeGreaterThanOrEqual(p50);
    expect(run.err).toMatch(/kill-all: 3 nodes are up\n.*kill-all 1\/1: gap \d+ ms/s);
    expect(place.nodePids()).toEqual([]);
    expect(readdirSync(place.temporary)).toEqual([]);
  });

  it('keeps data and logs in --out, and refuses a directory that is not empty', async () => {
    const out = join(place.path, 'kept');
    const run = place.drill('kill-primary', '--rounds', '1', '--acknowledged', '20', '--out', out);
    expect((await run.ended).code).toBe(0);
    expect(run.out).toMatch(
      /^kill-primary: PASS after 1 faults\n.*lost 0 .*\n.*linearizable yes.*\n.*write gap: median/,
    );
    expect(run.err).toContain(`data and node logs: ${out}`);
    expect(readdirSync(out).sort()).toEqual(expect.arrayContaining(['node-0', 'node-0.json', 'node-0.log']));
    const again = place.drill('kill-primary', '--out', out, '--json');
    expect((await again.ended).code).toBe(1);
    expect(JSON.parse(again.out)).toMatchObject({ ok: false, error: { code: 'OutNotEmpty' } });
  });

  it('leaves the cluster in KIMBERLITE_ENDPOINTS alone, and says so', async () => {
    let connections = 0;
    const server = createServer((socket) => {
      connections += 1;
      socket.destroy();
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const endpoint = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const page = join(place.path, 'report.html');
    const run = startCli(['drill', 'transfer', '--rounds', '1', '--acknowledged', '20', '--report', page], {
      env: { TMPDIR: place.temporary, KIMBERLITE_ENDPOINTS: endpoint },
    });
    expect((await run.ended).code).toBe(0);
    expect(run.err).toMatch(/^This drill starts a scratch cluster.*\n.*add --endpoints "\$KIMBERLITE_ENDPOINTS"/);
    expect(run.out).toMatch(/^transfer: PASS after 1 faults on a scratch cluster\n.*NOT tested: the cluster in KIMB/s);
    expect(readFileSync(page, 'utf8')).toMatch(/Not tested<\/dt><dd>the cluster in KIMBERLITE_ENDPOINTS/);
    expect(connections).toBe(0);
  });

  it('fails without a verdict if it cannot create its cluster', async () => {
    writeFileSync(join(place.path, 'file'), '');
    const run = place.drill('kill-all', '--out', join(place.path, 'file', 'below'), '--json');
    expect((await run.ended).code).toBe(1);
    expect(JSON.parse(run.out)).toMatchObject({ ok: false, error: { code: 'DrillFailed' } });
  });
});

describe('a drill does not start', () => {
  const on = '--endpoints CLOSED';
  it.each([
    ['kill-all --report missing/report.html', 'ReportNotWritable', 'ENOENT'],
    ['kill-all --report .', 'ReportNotWritable', 'EISDIR'],
    [`kill-all --data-mib 8 ${on}`, 'WrongUsage', 'apply only to a new cluster'],
    ['kill-all --max-gap-ms 0.5', 'WrongUsage', '--max-gap-ms must be a whole number'],
    ['kill-all --command true', 'WrongUsage', 'apply only to observe'],
    ['kill-all --from old.js', 'WrongUsage', '--from applies only to rolling-upgrade'],
    ['kill-all --noise 2', 'WrongUsage', '--noise applies only to noisy-tenant'],
    ['noisy-tenant --noise 1', 'WrongUsage', '--noise must be a whole number'],
    ['--all --from old.js', 'WrongUsage', 'old.js is not a file'],
    ['rolling-upgrade', 'WrongUsage', 'needs an older build'],
    ['observe', 'WrongUsage', 'Select it with --endpoints'],
    [`partition-primary ${on}`, 'WrongUsage', 'needs a cluster that the drill starts itself'],
    [`transfer --secure ${on}`, 'WrongUsage', '--secure applies only to a new cluster'],
    [`transfer --rate 50 --acknowledged 5000 ${on}`, 'WrongUsage', 'Lower it to 1000'],
    [`observe --repair-command true ${on}`, 'WrongUsage', 'need --command'],
    [`observe --duration 3600 ${on}`, 'WrongUsage', 'would make 1800000 calls'],
  ])('with %s', async (words, code, message) => {
    const args = words.replace('CLOSED', `ws://127.0.0.1:${await freeBasePort(1)}`).split(' ');
    const { out } = await cliInProcess(['drill', ...args, '--json'], { directory: place.path });
    expect(JSON.parse(out)).toMatchObject({ error: { code, message: expect.stringContaining(message) } });
  });
});

describe("the drill package's own command", () => {
  it.each([
    { args: ['kill-all', '--cliens', '2'], why: "Unknown option '--cliens'" },
    { args: ['kill-two', '--nodes', '3'], why: 'kill-two needs --nodes 5' },
  ])('explains the mistake in $args', async ({ args, why }) => {
    const run = new TestProcess(process.execPath, [join(repository, 'packages/drill/dist/main.js'), ...args]);
    expect((await run.ended).code).toBe(2);
    expect(run.err.startsWith(why)).toBe(true);
    expect(run.err).toContain('usage: ');
  });
});

describe('Ctrl-C', () => {
  const interrupt = async (
    when: string,
    press: (run: TestProcess) => void,
    ...args: string[]
  ): Promise<TestProcess> => {
    const run = place.drill(...args);
    await until(`"${when}" is said`, () => run.err.includes(when) || run.child.exitCode !== null, 60_000);
    expect(run.err).toContain(when);
    press(run);
    const pressedAt = performance.now();
    expect((await run.ended).code).toBe(1);
    expect(performance.now() - pressedAt).toBeLessThan(10_000);
    expect(place.nodePids()).toEqual([]);
    return run;
  };

  it('to the process group ends the drill and its nodes, and removes its directory', async () => {
    const run = await interrupt(
      'nodes are up',
      (r) => r.signalGroup('SIGINT'),
      'kill-primary',
      '--rounds',
      '50',
      '--json',
    );
    expect(JSON.parse(run.out)).toMatchObject({ ok: false, error: { code: 'Interrupted' } });
    expect(readdirSync(place.temporary)).toEqual([]);
  });

  it('also ends a paused node', async () => {
    const press = (run: TestProcess): void => {
      expect(place.nodePids().filter((pid) => pid !== run.pid && isStopped(pid))).toHaveLength(1);
      run.child.kill('SIGINT');
    };
    await interrupt('pause-primary hit replica', press, 'pause-primary', '--acknowledged', '20');
    expect(readdirSync(place.temporary)).toEqual([]);
  });

  it('ends a drill that has no cluster yet', async () => {
    const run = place.drill('kill-all', '--rounds', '1');
    await until('its directory is there', () => readdirSync(place.temporary).length > 0);
    run.signalGroup('SIGINT');
    expect((await run.ended).code).toBe(1);
    expect(run.err).toContain('interrupted');
    expect(place.nodePids()).toEqual([]);
    expect(readdirSync(place.temporary)).toEqual([]);
  });
});
