// For a shorter run, TEST_DRILL_SCENARIOS and TEST_DRILL_KILLED each take a list of scenarios, such as
// `kill-two,lost-zone`.
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '@kimberlite/client';
import { expect, test } from 'vitest';
import { hostScenarios } from '../../packages/drill/src/hosts/host-scenarios.ts';
import { Application } from '../e2e/application/application.ts';
import { startServices } from '../e2e/application/services.ts';
import { startCli } from '../support/cli.ts';
import { until } from '../support/wait.ts';
import { accessOf, caughtUp, failureTimeoutMs, statusOf } from './access.ts';
import { domain, type Lab, labForTest, workstation } from './lab/lab.ts';
import { drillLeftovers, faultLeftovers } from './leftovers.ts';
import { CheckedLoad } from './load.ts';

const cluster = ['--cluster', 'cluster'];
const short = [...cluster, '--rounds', '1', '--rate', '100', '--acknowledged', '30'];
const application = ['--workload', 'drill.ts', '--users', '2'];
const allowed = ['--yes', '--allow-outage'];
const mockPort = '8025';
/**
 * After `kill-all`, every node replays its log since the last checkpoint. Five nodes that share two cores can need
 * minutes for the default interval.
 */
const shortReplay = { checkpointInterval: 4096 };
const slowly = { timeout: 300_000, interval: 1000 };

const listIn = (variable: string): string[] | undefined => process.env[variable]?.split(',').filter(Boolean);

/** Hosts in three zones, with the invoices application. Five hosts have a domain, and three none. */
async function goLive(count: number): Promise<Lab> {
  const lab = await labForTest(count);
  const [app, acme, services] = await Promise.all([
    Application.create(lab.directory),
    lab.startAcme(),
    startServices(workstation),
  ]);
  lab.directory = app.path;
  lab.bin = join(app.path, 'node_modules/.bin/kimberlite');
  Object.assign(lab.env, { MOCK_HOST: workstation, MOCK_PORT: mockPort });
  const hosts = lab.hosts.map(({ name }, index) => ({ ssh: name, zone: 'abc'[index % 3] }));
  const site = count === 5 && { domain, acme: { directory: acme.directory, ca: acme.caFile } };
  const spec = { hosts, ...site, settings: { failureTimeoutMs, ...(count === 5 && shortReplay) } };
  mkdirSync(join(app.path, 'cluster'));
  writeFileSync(join(app.path, 'cluster/cluster.yaml'), JSON.stringify(spec));
  await lab.kimberlite('cluster', 'up');
  const mocks = `http://${workstation}:${mockPort}`;
  const secrets = Object.entries({ ...services.env, MAIL_URL: `${mocks}/mail`, PAY_URL: `${mocks}/pay` });
  writeFileSync(join(app.path, 'production.env'), secrets.map((pair) => pair.join('=')).join('\n'));
  await lab.kimberlite('env', 'set', '--from', 'production.env');
  await lab.kimberlite('deploy', ...cluster);
  return lab;
}

async function tenantsOf(lab: Lab): Promise<unknown[]> {
  await using db = await connect(accessOf(lab));
  return (await db.query({ tenantId: 0, table: '$tenants' })).rows.map(({ name }) => name);
}

async function expectPass(lab: Lab, count: number, ...args: readonly string[]): Promise<string> {
  const { code, out, err } = await lab.cli(['drill', ...args, ...short, ...application, ...allowed], {
    timeoutMs: 1_800_000,
  });
  console.log(`$ kimberlite drill ${args.join(' ')}\n${err}${out}`);
  expect
    .soft({ args, code, compared: out.match(/states: equal/g)?.length })
    .toEqual({ args, code: 0, compared: count });
  return out;
}

async function passEachScenario(lab: Lab): Promise<void> {
  const restart = [
    '--duration',
    '1',
    '--command',
    'ssh db-$KIMBERLITE_DRILL_PRIMARY sudo systemctl restart kimberlite',
  ];
  for (const name of listIn('TEST_DRILL_SCENARIOS') ?? ['--all', 'observe']) {
    const count = name === '--all' ? ['transfer', ...Object.keys(hostScenarios)].length : 1;
    await expectPass(lab, count, name, ...(name === 'observe' ? restart : []));
    expect(await drillLeftovers(lab)).toBe('');
  }
}

/** Starts a drill, and returns it while its fault is in force. */
async function midFault(lab: Lab, ...args: readonly string[]) {
  const options = { cwd: lab.directory, bin: lab.bin, env: lab.env };
  const isStruck = () => lab.hosts.some((host) => existsSync(host.path('/run/kimberlite-drill-fault/struck')));
  for (const deadlineMs = performance.now() + slowly.timeout; ;) {
    const drill = startCli(['drill', ...args, ...short, ...allowed], options);
    await until(`${args[0]} strikes`, () => drill.child.exitCode !== null || isStruck(), slowly.timeout);
    // The mark precedes the fault.
    await sleep(300);
    if (drill.child.exitCode === null) return drill;
    await drill.ended;
    // A restarted node loads its release after it has caught up. On shared cores, it may then not answer for seconds.
    expect(drill.err).toContain('not healthy enough for a drill');
    expect(performance.now(), drill.err).toBeLessThan(deadlineMs);
  }
}

async function healed(lab: Lab): Promise<void> {
  await expect.poll(() => faultLeftovers(lab), { ...slowly, timeout: 50_000 }).toBe('');
  await caughtUp(lab, lab.hosts.length);
}

async function killWithinEachFault(lab: Lab): Promise<void> {
  const names = listIn('TEST_DRILL_KILLED') ?? Object.keys(hostScenarios);
  for (const name of names) {
    // Only the last has the application, whose abandoned actions would reach the next drill's mocks.
    const drill = await midFault(lab, name, ...(name === names.at(-1) ? application : []));
    drill.signalGroup('SIGKILL');
    await healed(lab);
    console.log(`healed after a kill within ${name}`);
  }
}

async function refuseUnsafeDrills(lab: Lab): Promise<void> {
  const refusal = async (...args: readonly string[]) => {
    const { code, err } = await lab.cli(['drill', ...args, ...short]);
    return `${code} ${err}`;
  };
  const pids = async () => (await statusOf(lab)).replicas.map(({ pid }) => pid);
  const before = await pids();
  expect(await refusal('kill-primary', ...application)).toMatch(/^2 .*kill -9 the primary.*payInvoice.*Add --yes/s);
  expect(await refusal('kill-two', '--yes')).toMatch(/^2 .*2 of 3 nodes.*--allow-outage/s);
  const backup = lab.host(`db-${((await statusOf(lab)).primary + 1) % 3}`);
  await backup.run('mv /usr/sbin/nft /root');
  expect(await refusal('--all', '--yes')).toMatch(`1 error: ${backup.name} lacks the program nft`);
  await backup.run('mv /root/nft /usr/sbin; systemctl kill --signal=STOP kimberlite');
  expect(await refusal('kill-primary', ...allowed)).toMatch(`the node on ${backup.name} does not answer`);
  await backup.run('systemctl kill --signal=CONT kimberlite');
  await healed(lab);
  expect(await pids()).toEqual(before);
}

/** A suspended drill is a laptop that sleeps: its connections stay open. Then it gets a Ctrl-C. */
async function suspendAndInterrupt(lab: Lab): Promise<void> {
  const drill = await midFault(lab, 'pause-primary');
  drill.signalGroup('SIGSTOP');
  expect((await lab.cli(['cluster', 'up'])).err).toContain('`drill pause-primary`');
  await healed(lab);
  drill.signalGroup('SIGINT');
  drill.signalGroup('SIGCONT');
  await drill.ended;
  expect(drill.err).toContain('The drill was interrupted');
}

async function passThroughSsh(lab: Lab): Promise<void> {
  const rule = `type filter hook input priority 0; ip saddr ${workstation} tcp dport 7000-7030 drop;`;
  for (const host of lab.hosts) await host.run(`nft 'table inet operator { chain in { ${rule} }; }'`);
  expect.soft(await expectPass(lab, 1, 'lost-zone')).toContain('with the load through ssh');
  for (const host of lab.hosts) await host.run('nft delete table inet operator');
}

test.for([3, 5])('drills pass on %i hosts, and a killed one leaves nothing', { timeout: 3_600_000 }, async (count) => {
  const lab = await goLive(count);
  if (count === 3) {
    await refuseUnsafeDrills(lab);
    await suspendAndInterrupt(lab);
  }
  await passThroughSsh(lab);
  const load = await CheckedLoad.start(lab);
  const tenants = await tenantsOf(lab);
  expect(tenants.join()).not.toContain('drill');
  await load.unplanned('run each scenario', () => passEachScenario(lab));
  expect(await tenantsOf(lab)).toEqual(tenants);
  await load.unplanned('kill the drill within each fault', () => killWithinEachFault(lab));
  await expect.poll(() => drillLeftovers(lab), slowly).toBe('');
  expect(await tenantsOf(lab)).toEqual(tenants);
  await load.finish();
});
