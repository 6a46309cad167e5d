import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CheckedReport } from '@kimberlite/drill';
import { expect, test } from 'vitest';
import { Path, TcpProxy } from '../../../packages/drill/src/rig/proxy.ts';
import { cleanUp } from '../../support/cleanup.ts';
import { bin, startCli } from '../../support/cli.ts';
import { endpointAt } from '../../support/nodes.ts';
import type { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { clientAt, relay, startNodes } from '../network/nodes.ts';

const reportOf = (run: TestProcess): CheckedReport => JSON.parse(run.out) as CheckedReport;
const says = (run: TestProcess, text: string): Promise<void> =>
  until(`the drill prints "${text}"`, () => run.err.includes(text) || run.child.exitCode !== null, 120_000);

// One cluster for all steps, because starting it takes longer than a step.
test('transfer and observe need only the address of a balancer', { timeout: 600_000 }, async () => {
  const nodes = await startNodes({ advertise: 'closed' });
  await relay(nodes.front, (nth) => nodes.base + (nth % 3));
  const page = join(nodes.directory, 'report.html');
  const on = ['--endpoints', endpointAt(nodes.front), '--acknowledged', '10', '--json', '--report', page];
  const drill = (...args: string[]): TestProcess => startCli(['drill', ...args, ...on]);

  // A transfer that misses its objective.
  const startedAt = performance.now();
  const transfer = drill('transfer', '--rounds', '1', '--max-gap-ms', '1', '--rate', '300');
  expect((await transfer.ended).code).toBe(1);
  expect(reportOf(transfer)).toMatchObject({
    faults: [{ kind: 'transfer', evidence: expect.stringContaining('the primary role moved') }],
    objective: { maxGapMs: 1, isMet: false },
    problems: [expect.stringContaining('exceeds the objective of 1 ms')],
  });
  const { acknowledged, probeReads } = reportOf(transfer);
  expect(acknowledged - probeReads).toBeLessThan(0.3 * (performance.now() - startedAt));
  expect(transfer.out.length).toBeLessThan(2000);
  expect(readFileSync(page, 'utf8')).toMatch(/exceeds the objective of 1 ms.*View \d+ with primary/s);

  // A command that fails is repaired.
  const repaired = join(nodes.directory, 'repaired');
  const repair = ['--repair-command', `echo "$KIMBERLITE_DRILL_ROUND" >> ${repaired}`];
  const failing = drill('observe', '--command', 'echo noise; exit 3', '--rounds', '2', ...repair);
  expect((await failing.ended).code).toBe(1);
  expect(reportOf(failing).problems).toEqual(['the command exited with code 3: echo noise; exit 3']);
  expect(readFileSync(repaired, 'utf8')).toBe('1\n');

  // An interrupted command is repaired too.
  const running = join(nodes.directory, 'running');
  const interrupted = drill('observe', '--command', `touch ${running}; sleep 600`, ...repair);
  await until('the command runs', () => existsSync(running), 120_000);
  interrupted.signalGroup('SIGINT');
  expect((await interrupted.ended).code).toBe(1);
  expect(JSON.parse(interrupted.out)).toMatchObject({ error: { code: 'Interrupted' } });
  expect(readFileSync(repaired, 'utf8')).toBe('1\n1\n');
  expect(readFileSync(page, 'utf8')).toContain('NO VERDICT');

  // A command that takes effect.
  const handOver = `"${process.execPath}" "${bin}" transfer --endpoints ${endpointAt(nodes.front)}`;
  const commanded = drill('observe', '--command', handOver, '--duration', '1');
  expect((await commanded.ended).code).toBe(0);
  expect(reportOf(commanded).faults).toMatchObject([{ kind: 'command', evidence: expect.stringMatching(/view \d+/) }]);

  // The operator kills the primary, leaves it down and presses Ctrl-C.
  const manual = drill('observe');
  await says(manual, 'cause the fault now');
  const killed = await nodes.primary();
  await nodes.processes[killed].kill();
  await says(manual, `node ${killed} unreachable`);
  await says(manual, 'with primary');
  manual.signalGroup('SIGINT');
  expect((await manual.ended).code).toBe(0);
  expect(reportOf(manual).faults.at(-1)).toMatchObject({
    replicas: expect.arrayContaining([killed]),
    evidence: expect.stringContaining(`node ${killed} unreachable`),
  });

  const db = await clientAt(nodes.front);
  expect((await db.query({ tenantId: 0, table: '$tenants' })).rows).toEqual([]);
});

test('observe tells a killed node from a slow link', { timeout: 600_000 }, async () => {
  const nodes = await startNodes({ advertise: 'closed' });
  // A status takes two round trips through the proxy, and so more than a second.
  const link = new Path();
  link.delay(() => 300);
  const proxy = new TcpProxy(nodes.base, link, link);
  cleanUp(() => proxy.close());
  const on = ['--endpoints', endpointAt(await proxy.listen()), '--acknowledged', '3', '--json'];

  const drill = startCli(['drill', 'observe', ...on]);
  await says(drill, 'cause the fault now');
  expect(drill.out).toBe('');
  const killed = (await nodes.primary()) === 1 ? 2 : 1;
  await nodes.processes[killed].kill();
  await says(drill, `node ${killed} unreachable`);
  drill.signalGroup('SIGINT');
  expect((await drill.ended).code, drill.out).toBe(0);
  expect(reportOf(drill).faults).toMatchObject([{ replicas: [killed] }]);
});
