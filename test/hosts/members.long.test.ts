import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { failureTimeoutMs, statusOf } from './access.ts';
import { type Lab, labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';
import { archiveOf, interrupt, listHosts } from './operator.ts';

const up = ['cluster', 'up'];
const hostOf = ({ endpoint }) => new URL(endpoint).hostname;

async function create(lab: Lab, ...flags: readonly string[]): Promise<void> {
  await lab.kimberlite(...up, '--hosts', 'db-0,db-1,db-2', '--set', `failureTimeoutMs=${failureTimeoutMs}`, ...flags);
}

async function changeTo(lab: Lab, names: readonly string[], ...flags: readonly string[]): Promise<string> {
  listHosts(lab, ...names);
  const { code, out, err } = await lab.cli([...up, ...flags], { timeoutMs: 600_000 });
  console.log(out + err);
  expect(code, out + err).toBe(0);
  const { replicas } = await statusOf(lab);
  expect(replicas.map(hostOf).toSorted()).toEqual(names.toSorted());
  expect(replicas[0].voters).toHaveLength(names.length);
  return out + err;
}

async function expectCleared(lab: Lab, name: string, kept = ''): Promise<void> {
  const host = lab.host(name);
  const states = await host.run('systemctl show --value -p ActiveState,UnitFileState kimberlite kimberlite-archiver');
  expect(states).not.toMatch(/^(activ|enabled)/m);
  expect(await host.run('find /etc/kimberlite* -type f')).toBe(kept);
  expect(await host.run('ls /var/lib/kimberlite/set-aside-*')).toContain('superblock');
}

test('a cluster grows and shrinks through interruptions, and its archive has no gap', async () => {
  const lab = await labForTest(5);
  await create(lab, '--backup', (await lab.startBucket()).url);
  const load = await CheckedLoad.start(lab);
  expect(await changeTo(lab, ['db-2', 'db-0', 'db-1'])).toContain('Nothing to do');
  listHosts(lab, 'db-0', 'db-l', 'db-3');
  expect(await lab.cli(up)).toMatchObject({ code: 1, err: expect.stringContaining('until the new host db-l answers') });
  expect((await statusOf(lab)).replicas).toMatchObject([{ epoch: 0 }, {}, {}]);

  const five = lab.hosts.map(({ name }) => name);
  await load.planned('grow', async () => {
    listHosts(lab, ...five);
    await interrupt(lab, up, async () => (await statusOf(lab)).replicas.length === 4);
    await interrupt(lab, up, /\] db-4: become a voter/);
    await changeTo(lab, five);
  });

  const { primary } = await statusOf(lab);
  const three = five.filter((name) => name !== `db-${primary}`).slice(1);
  await load.planned('shrink, with the primary', async () => {
    listHosts(lab, ...three);
    await interrupt(lab, up, /\] db-\d: stop the services/);
    await changeTo(lab, three);
  });
  for (const name of five.filter((each) => !three.includes(each))) await expectCleared(lab, name);
  await load.finish();
  await load.checkArchive(...archiveOf(lab));
});

test('dead, emptied and damaged hosts are replaced', async () => {
  const lab = await labForTest(4);
  await create(lab);
  const load = await CheckedLoad.start(lab);

  await load.unplanned('lose db-2', () => lab.host('db-2').destroy());
  await lab.add('db-2');
  await load.planned('the same name', () => changeTo(lab, ['db-0', 'db-1', 'db-2']));

  await lab.host('db-1').run('echo the only copy > /etc/kimberlite/own-key.pem');
  await load.unplanned('lose db-1', () => lab.host('db-1').powerOff());
  const hosts = ['db-0', 'db-2', 'db-3'];
  expect(await load.planned('a new name', () => changeTo(lab, hosts))).toContain("still has the cluster's secrets");
  await load.planned('db-1 returns', async () => {
    await lab.host('db-1').boot();
    await changeTo(lab, hosts);
  });
  await expectCleared(lab, 'db-1', '/etc/kimberlite/own-key.pem\n');

  await lab.host('db-3').run('systemctl stop kimberlite; mv /var/lib/kimberlite/node-3 /srv');
  expect((await lab.cli(up)).err).toContain('Check that its volume is mounted');
  expect((await lab.cli([...up, '--rebuild', 'db-0'])).err).toContain('db-0 keeps its data');
  await load.planned('rebuild', () => changeTo(lab, hosts, '--rebuild', 'db-3'));

  const volume = '/var/lib/kimberlite/node-3';
  await lab.host('db-3').run(`systemctl stop kimberlite; mount --bind ${volume} ${volume}`);
  await load.planned('rebuild a mount point', () => changeTo(lab, hosts, '--rebuild', 'db-3'));
  expect(await lab.host('db-3').run(`mountpoint ${volume}; ls ${volume}/set-aside-*`)).toContain('superblock');
  await load.finish();
});

test('all hosts are replaced in one run, and a removed one can join again', async () => {
  const lab = await labForTest(6);
  await create(lab, '--backup', (await lab.startBucket()).url);
  listHosts(lab, 'db-3', 'db-4', 'db-5');
  // Only ssh leads from the lab's workstation to the old nodes.
  const rule = (verb: string) => execFileSync('ip', `rule ${verb} to 10.77.0.0/24 dport 7001-7030 prohibit`.split(' '));
  rule('add');
  const plan = await lab.cli([...up, '--dry-run']).finally(() => rule('del'));
  expect.soft(plan.out, plan.err).toMatch(/db-5: replace db-\d as a voter/);

  const load = await CheckedLoad.start(lab);
  await load.planned('replace all', () => changeTo(lab, ['db-3', 'db-4', 'db-5']));
  await load.planned('list db-1 again', () => changeTo(lab, ['db-1', 'db-4', 'db-5']));
  await load.finish();
  await load.checkArchive(...archiveOf(lab));
});
