// A drill's faults, on hosts whose "node" is an echo server. drills.long.test.ts runs them on a cluster.
import { writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import {
  type FaultScripts,
  FaultUnit,
  networkScripts,
  processScripts,
} from '../../packages/operations/src/faults/fault-unit.ts';
import { type Listeners, obstacleToRules, rulesFor } from '../../packages/operations/src/faults/firewall.ts';
import { Ssh } from '../../packages/operations/src/hosts/ssh.ts';
import { Lab } from './lab/lab.ts';
import { faultLeftovers } from './leftovers.ts';

const server = `
for (const port of [443, 7001, 7011, 9000])
  require('node:net').createServer((socket) => socket.on('error', () => {}).on('data', (data) => {
    require('node:fs').appendFileSync('/run/received', data);
    socket.write(data);
  })).listen(port, '::');`;

const unit = `[Unit]
StartLimitIntervalSec=600
StartLimitBurst=2
[Service]
ExecStart=/usr/bin/node /opt/server.js
[Install]
WantedBy=multi-user.target`;

const at = (number: number, port: number) => [`10.77.0.1${number}`, `fd00::1${number}`].map((host) => ({ host, port }));
/** Those of db-0. */
const listeners: Listeners = {
  peer: [{ host: '::', port: 7011 }],
  served: [
    { host: '0.0.0.0', port: 7001 },
    { host: '::', port: 443 },
  ],
  others: [1, 2].map((replica) => ({ replica, peer: at(replica, 7011), served: at(replica, 7001) })),
};
const partition = networkScripts(rulesFor('partition', listeners, [0]));
const slowly = { timeout: 40_000, interval: 250 };

let lab: Lab;
let ssh = new Ssh();
const run = (script: string) => lab.host('db-0').run(script);

async function echoes(from: number, address: string, port: number): Promise<boolean> {
  const talk = `timeout 3 bash -c 'exec 3<> /dev/tcp/${address}/${port}; echo hello >&3; read <&3'`;
  return (await lab.host(`db-${from}`).attempt(talk)).code === 0;
}

/** The connections that do not work, of those given as "FROM ADDRESS PORT". */
async function blocked(...connections: readonly string[]): Promise<string[]> {
  const works = await Promise.all(
    connections
      .map((text) => text.split(' '))
      .map(([from, address, port]) => echoes(Number(from), address, Number(port))),
  );
  return connections.filter((_, index) => !works[index]);
}

async function strike(scripts: FaultScripts): Promise<FaultUnit> {
  const fault = new FaultUnit(ssh.host('db-0'), ssh.host('db-0'), scripts);
  await fault.armed();
  await fault.strike();
  return fault;
}

async function healed(): Promise<void> {
  await vi.waitFor(async () => {
    expect(await faultLeftovers(lab)).toBe('');
    expect(await blocked('1 db-0 7011', '0 db-1 7011', '0 db-2 7011')).toEqual([]);
  }, slowly);
}

beforeAll(async () => {
  lab = new Lab();
  await lab.start();
  for (const [number, host] of lab.hosts.entries()) {
    writeFileSync(host.path('/opt/server.js'), server);
    writeFileSync(host.path('/etc/systemd/system/kimberlite.service'), unit);
    await host.run(`ip address add fd00::1${number}/64 dev eth0 nodad; systemctl enable --now kimberlite`);
  }
  await healed();
});
afterEach(async () => {
  await ssh.close();
  ssh = new Ssh();
  await healed();
});
afterAll(() => lab.stop());

test("rules cut only the cluster's connections, also over IPv6 and NAT, and leave the operator's rules alone", async () => {
  const nat = 'chain out { type nat hook postrouting priority 100; ip daddr 10.77.0.10 snat to 10.77.0.99; }';
  await lab.host('db-1').run(`ip address add 10.77.0.99/24 dev eth0; nft 'table ip operator { ${nat}; }'`);
  const filter = 'type filter hook input priority 0; ip saddr 10.77.0.12 tcp dport 9000 drop; tcp dport 7011 accept;';
  await run(`nft 'table inet operator { chain in { ${filter} }; }'`);
  const before = await run('nft list ruleset');
  const peers = ['0 db-1 7011', '0 fd00::11 7011', '1 db-0 7011', '1 fd00::10 7011'];
  const companion = ['0 db-2 7011', '2 db-0 7011', '2 fd00::10 7011'];
  const clients = ['1 db-0 7001', '1 db-0 443', '1 fd00::10 443', '0 db-1 7001'];
  const forbidden = '2 db-0 9000';
  const all = [...peers, ...companion, ...clients, forbidden, '1 db-0 22', '1 db-0 9000', '0 db-1 443', '1 db-2 7011'];

  const cut = await strike(partition);
  expect(await blocked(...all)).toEqual([...peers, ...companion, forbidden]);
  expect(await cut.end()).toBeGreaterThan(0);
  const zone = await strike(networkScripts(rulesFor('silence', listeners, [0, 2])));
  expect(await blocked(...all)).toEqual([...peers, ...clients, forbidden]);
  await zone.end();
  expect(await blocked(...all)).toEqual([forbidden]);
  expect(await run('nft list ruleset')).toBe(before);
});

test('a one-way partition lets a node send more than a TCP window', async () => {
  await strike(networkScripts(rulesFor('one-way', listeners, [0])));
  await lab.host('db-1').run(': > /run/received');
  const send = 'exec 3<> /dev/tcp/db-1/7011; for _ in $(seq 200); do printf "%1000s\\n" >&3; sleep 0.01; done';
  expect(await run(`${send}; read -t 3 <&3 || echo nothing`)).toBe('nothing\n');
  expect(await lab.host('db-1').run('wc -l < /run/received')).toBe('200\n');
});

test("a killed or stopped node returns, whatever its unit's start limit and restart policy", async () => {
  for (const fault of ['kill', 'kill', 'kill', 'stop'] as const) {
    await strike(processScripts(fault));
    expect(await echoes(1, 'db-0', 7011)).toBe(false);
    await ssh.close();
    await healed();
  }
});

test('a paused node returns if a watchdog has killed it', async () => {
  const fault = await strike(processScripts('pause'));
  await run('kill -KILL $(systemctl show --value -p MainPID kimberlite)');
  await fault.end();
});

test('a fault ends if its own unit is killed, or its connection goes silent', async () => {
  const fault = await strike(partition);
  await run('kill -KILL $(systemctl show --value -p MainPID kimberlite-drill-fault)');
  await healed();
  expect(await fault.end()).toBeNull();

  await strike(processScripts('pause'));
  await lab.host('db-0').setLink('down');
  expect(await faultLeftovers(lab)).toMatch(/^T/m);
  await expect.poll(() => faultLeftovers(lab), slowly).toBe('');
  // A session that stayed would keep the next holder of the lock waiting.
  await expect.poll(() => run('pgrep -x cat || true'), slowly).toBe('');
  await lab.host('db-0').setLink('up');
});

test('a fault replaces one that was left behind, whose undo does not end it', async () => {
  const stale = await strike(partition);
  const fault = await strike(partition);
  expect(await stale.end()).toBeNull();
  expect(await echoes(1, 'db-0', 7011)).toBe(false);
  expect(await fault.end()).toBeGreaterThan(0);
});

test('a reboot ends a fault, and rules that were saved meanwhile expire', async () => {
  await strike(partition);
  await run('nft list ruleset > /etc/saved.nft');
  await lab.host('db-0').powerOff();
  await lab.host('db-0').boot();
  await healed();
  await run('sed -i -E "s/expires \\w+/expires 8s/" /etc/saved.nft; nft -f /etc/saved.nft');
  expect(await echoes(1, 'db-0', 7011)).toBe(false);
  await expect.poll(() => echoes(1, 'db-0', 7011), slowly).toBe(true);
  await run('nft flush ruleset');
});

test('checking for nft changes nothing', async () => {
  expect(await obstacleToRules(ssh.host('db-0'), rulesFor('silence', listeners, [0]))).toBeNull();
});
