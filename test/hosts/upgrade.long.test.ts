import { execFileSync } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { protocolVersion } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { buildAt, ownBuild } from '../../packages/operations/dist/hosts/own-build.js';
import { findProgram } from '../support/programs.ts';
import { accessOf, caughtUp, failureTimeoutMs, httpsGet, statusOf } from './access.ts';
import { deployApp } from './app.ts';
import { setUpByTheManual } from './by-the-manual.ts';
import { home } from './lab/host.ts';
import { type Lab, labForTest } from './lab/lab.ts';
import { CheckedLoad } from './load.ts';
import { oldestRelease, previousRelease } from './old-release.mjs';

const specOf = (lab: Lab) => join(lab.directory, 'cluster/cluster.yaml');
const edit = (lab: Lab, from: RegExp | string, to: string) =>
  writeFileSync(specOf(lab), readFileSync(specOf(lab), 'utf8').replace(from, to));

async function up(lab: Lab, ...flags: string[]): Promise<string> {
  const out = await lab.kimberlite('cluster', 'up', '--yes', ...flags);
  console.log(out);
  return out;
}

async function expectRefusal(lab: Lab, text: string, ...flags: string[]): Promise<void> {
  expect
    .soft(await lab.cli(['cluster', 'up', '--yes', ...flags]))
    .toMatchObject({ code: 1, err: expect.stringContaining(text) });
}

async function expectVersions(lab: Lab, version: string, versionInForce: number): Promise<void> {
  const rows = async () => (await statusOf(lab)).replicas;
  await expect.poll(rows, { interval: 500 }).toMatchObject(Array(3).fill({ version, versionInForce }));
  expect.soft(await lab.host('db-1').run('kimberlite --version')).toContain(version);
}

const app = `
  import { defineFunctions, route } from 'kimberlite/functions';
  export default defineFunctions({ greeting: route('GET /greeting', () => new Response(process.env.GREETING), { public: true }) });`;

const everywhere = `
  cat >/srv/app.mjs; chmod 644 /srv/app.mjs
  install -m 600 <(echo GREETING=hello) /etc/kimberlite/secrets.env
  printf 'failureTimeoutMs: ${failureTimeoutMs}\nfunctions: /srv/app.mjs\npublicTenants: [1]\n' >>/etc/kimberlite/node.yaml`;

/** What the operators of each host have done since the manual. */
const habits = {
  'db-0': `
    useradd --system kimberlite-archiver
    install -d -m 750 -g kimberlite-archiver /etc/kimberlite-archiver
    cd /opt/kimberlite/deploy/systemd
    install -m 644 /etc/kimberlite/ca.pem /etc/kimberlite-archiver
    install -m 644 /srv/admin.token "$(sed -n 's/^KIMBERLITE_TOKEN_FILE=//p' archiver.env)"
    sed 's/[.]internal//g' archiver.env >/etc/kimberlite-archiver/archiver.env
    cp kimberlite-archiver.service /etc/systemd/system
    systemctl enable --now kimberlite-archiver`,
  'db-1': `
    mkdir -p /usr/local/lib/node_modules/kimberlite
    tar -xf /srv/kimberlite.tgz -C /usr/local/lib/node_modules/kimberlite
    ln -s ../lib/node_modules/kimberlite/packages/cli/bin/kimberlite.js /usr/local/bin/kimberlite
    sed -i 's|=/usr/bin/node [^ ]*|=/usr/local/bin/kimberlite|; s|^UMask|Environment=MINE=1\\n&|' /etc/systemd/system/kimberlite.service
    echo 'clientsMax: 500' >>/etc/kimberlite/node.yaml`,
  'db-2': `
    mv /var/lib/kimberlite/node-2 '/srv/my data'
    sed -i 's|^dataDir.*|dataDir: /srv/my data|' /etc/kimberlite/node.yaml
    install -D -m 644 <(printf '[Service]\nReadWritePaths="/srv/my data"\n') /etc/systemd/system/kimberlite.service.d/override.conf`,
};

test.each([oldestRelease, previousRelease])(
  'a cluster of $name is taken over, upgraded, rolled back, upgraded and confirmed',
  async (old) => {
    const lab = await labForTest();
    const [first, second, third] = lab.hosts;
    await setUpByTheManual(lab, { checkout: old.checkout });
    writeFileSync(first.path('/srv/admin.token'), await accessOf(lab).token());
    writeFileSync(second.path('/srv/kimberlite.tgz'), await buildAt(old.checkout).archive());
    for (const host of lab.hosts) {
      await host.run(everywhere, app);
      await host.run(
        `systemctl stop kimberlite ${habits[host.name]}; systemctl daemon-reload; systemctl start kimberlite`,
      );
    }
    await caughtUp(lab, 3);
    await lab.kimberlite('exec', '--cluster', 'cluster', '{"type":"CreateTenant","tenantId":1,"name":"app"}');
    const load = await CheckedLoad.start(lab);
    const { id, version } = ownBuild();
    const setVersion = (to: string) => edit(lab, /^version: .*/m, `version: ${to}`);
    const expectState = async (release: string, protocol: number) => {
      await expectVersions(lab, release, protocol);
      expect.soft(await httpsGet('https://db-1:7002/greeting', accessOf(lab).tls.ca()).catch(String)).toBe('hello');
    };

    await load.planned('take over', () => up(lab, '--hosts', `db-1,db-0,alice@db-2`));
    await expectState(old.name, old.protocol);
    expect.soft(readFileSync(specOf(lab), 'utf8')).toMatch(/clientsMax: 500[^]*failureTimeoutMs/);
    expect.soft(await up(lab)).toContain('Nothing to do');

    setVersion(version);
    await expectRefusal(lab, 'cannot be confirmed', '--confirm-upgrade');
    await load.planned('upgrade', () => up(lab));
    await expectState(version, old.protocol);

    setVersion(old.name);
    rmSync(join(lab.directory, 'cluster/builds.json'));
    await third.run(`rm -r /opt/kimberlite-builds/${old.name}-manual`);
    await load.planned('roll back', () => up(lab));
    await expectState(old.name, old.protocol);

    setVersion(version);
    await load.planned('upgrade again', () => up(lab));
    await expectRefusal(lab, `the archiver on db-0 runs ${old.name}`, '--confirm-upgrade');
    await first.run(`sed -i '/^ExecStart/s|/opt/[^ ]*|/usr/local/bin/kimberlite|' /etc/systemd/system/kimberlite-archiver.service
    systemctl daemon-reload; systemctl restart kimberlite-archiver`);
    await load.planned('confirm', () => up(lab, '--confirm-upgrade'));
    await expectState(version, protocolVersion);
    expect.soft(await third.run('cd /opt/kimberlite-builds; echo */')).toBe(`${id}/\n`);
    expect.soft(await second.run('systemctl show --property=Environment kimberlite')).toContain('MINE=1');

    setVersion(old.name);
    await expectRefusal(lab, `cannot go back to ${old.name}`);
    await load.finish();
    await load.checkArchive(first.path('/var/lib/kimberlite-archiver/archive'));
  },
);

test('a cluster that the previous release created is left alone, upgraded, rolled back and confirmed', async () => {
  const { name, protocol, checkout } = previousRelease;
  const lab = await labForTest();
  const bucket = await lab.startBucket();
  lab.bin = join(checkout, 'packages/cli/bin/kimberlite.js');
  await up(lab, '--hosts=db-0,db-1,db-2', `--backup=${bucket.url}`, `--set=failureTimeoutMs=${failureTimeoutMs}`);
  await lab.kimberlite('exec', '--cluster', 'cluster', '{"type":"CreateTenant","tenantId":1,"name":"app"}');
  lab.bin = undefined;
  expect.soft(await up(lab)).toContain('Nothing to do');

  const load = await CheckedLoad.start(lab);
  const { version } = ownBuild();
  for (const to of [version, name, version]) {
    edit(lab, /^version: .*/m, `version: ${to}`);
    await load.planned(`install ${to}`, () => up(lab));
    await expectVersions(lab, to, protocol);
  }
  await load.planned('confirm', () => up(lab, '--confirm-upgrade'));
  await expectVersions(lab, version, protocolVersion);
  await load.finish();
  await load.checkArchive('--cluster', 'cluster');
});

test('a takeover replaces a lost host, which gets 0.5.0 and the deployed release from the others', async () => {
  const { checkout } = oldestRelease;
  const lab = await labForTest();
  const [first, second, third] = lab.hosts;
  const override = '[Service]\nReadWritePaths=/data\nExecStartPre=/bin/touch /data/started\n';
  for (const host of lab.hosts)
    await host.run(
      'mkdir -m 777 /data; install -D -m 644 <(cat) /etc/systemd/system/kimberlite.service.d/override.conf',
      override,
    );
  const settings = `failureTimeoutMs: ${failureTimeoutMs}\ndeploys: allow\npublicTenants: [1]\n`;
  await setUpByTheManual(lab, { checkout, flags: ['--data-dir=/data'], settings });
  mkdirSync(join(lab.directory, 'node_modules'));
  symlinkSync(join(checkout, 'test/node_modules/esbuild'), join(lab.directory, 'node_modules/esbuild'));
  writeFileSync(join(lab.directory, 'app.mjs'), app.replace('process.env.GREETING', '"old"'));
  const bin = join(checkout, 'packages/cli/bin/kimberlite.js');
  const deployed = await lab.cli(['deploy', 'app.mjs', '--cluster', 'cluster'], { bin });
  expect.soft(deployed.code, deployed.err).toBe(0);

  await third.destroy();
  await expectRefusal(lab, 'the settings of db-2 are unknown', '--hosts=db-0,db-1,db-2');
  const fourth = await lab.add('db-3');
  appendFileSync(
    join(home, '.ssh/config'),
    `Host first\n  HostName ${first.address}\n  HostKeyAlias db-0\n  User alice\n`,
  );
  await second.run('echo changed >>/etc/kimberlite/auth-keys.pem');
  await expectRefusal(lab, 'auth-keys.pem on db-1 differs', '--hosts=first,db-1,db-3');
  await second.run("sed -i '$d' /etc/kimberlite/auth-keys.pem; rm /data/started");

  await up(lab, '--hosts=first,db-1,db-3');
  await expectVersions(lab, '0.5.0', 5);
  await second.run('test -e /data/started');
  const { endpoints, tls } = accessOf(lab);
  const url = endpoints.find((each) => each.includes(fourth.name)).replace('wss', 'https');
  await expect.poll(() => httpsGet(`${url}/greeting`, tls.ca())).toBe('old');
});

/** Like a native package, it is complete only after its install script. */
const addOn = (directory: string, word: string) => `
  mkdir -p ${directory}; cd ${directory}
  cat >package.json <<'END'
{ "name": "add-on", "version": "1.0.0", "gypfile": true, "scripts": { "install": "id -un >built" } }
END
  echo 'module.exports = "${word} " + require("fs").readFileSync(__dirname + "/built")' >index.js`;

test('a release on a cluster that was taken over finds the listed packages', async () => {
  const lab = await labForTest();
  await setUpByTheManual(lab, { flags: ['--deploys'], settings: `failureTimeoutMs: ${failureTimeoutMs}\n` });
  await deployApp(lab);
  for (const host of lab.hosts) await host.run(`${addOn('/srv/one', 'one')}; ${addOn('/srv/two', 'two')}`);
  const greeting = () => httpsGet('https://db-2:7003/greeting', accessOf(lab).tls.ca());

  appendFileSync(specOf(lab), 'hosts: [db-0, db-1, db-2]\npackages: [/srv/none]\n');
  await expectRefusal(lab, 'Could not install /srv/none');
  edit(lab, 'none', 'one');
  await up(lab);
  expect(await greeting()).toBe('none');
  writeFileSync(
    join(lab.directory, 'server/app.ts'),
    `import text from 'add-on';${app.replace('process.env.GREETING', 'text')}`,
  );
  await lab.kimberlite('deploy', '--cluster', 'cluster', '--external', 'add-on');
  expect(await greeting()).toBe('one kimberlite-npm\n');

  edit(lab, '/srv/one', '/srv/two');
  await up(lab);
  await expect.poll(greeting).toBe('two kimberlite-npm\n');
  expect(await lab.host('db-0').run('ls -A /opt/kimberlite-packages | wc -l')).toBe('1\n');
});

test('a cluster of the previous release is upgraded from Node 24 as the manual says', async (context) => {
  const names = [`${process.env['LAB_TOOLS']}-node-24/bin/node`];
  const node = findProgram({ names, variable: 'LAB_NODE_24', install: '.ci/run --release' }).require(context);
  const lab = await labForTest(3, { node });
  await setUpByTheManual(lab, {
    checkout: previousRelease.checkout,
    settings: `failureTimeoutMs: ${failureTimeoutMs}\n`,
  });
  const load = await CheckedLoad.start(lab);
  const hosts = ['--hosts', 'db-0,db-1,db-2'];
  await expectRefusal(lab, 'needs Node.js 26', ...hosts);

  for (const host of lab.hosts) copyFileSync(process.execPath, host.path('/usr/local/bin/node'));
  const stale = '/var/lib/kimberlite/node_modules/stale';
  await lab.host('db-1').run(`install -d -m 755 /var/lib/kimberlite/node_modules ${stale}`);
  const addOn = lab.host('db-1').path(`${stale}/add-on.node`);
  execFileSync('gcc', ['-shared', '-fPIC', '-xc', '-o', addOn, '-'], { input: 'extern int gone; int *at = &gone;' });
  const { code, err } = await load.planned('take over', () => lab.cli(['cluster', 'up', '--yes', ...hosts]));
  expect(code, err).toBe(0);
  expect(err).toContain(`db-1: Node.js ${process.version} cannot load these native packages: ${stale}`);

  edit(lab, /^version: .*/m, `version: ${ownBuild().version}`);
  await load.planned('upgrade', () => up(lab));
  await expectVersions(lab, ownBuild().version, previousRelease.protocol);
  for (const host of lab.hosts)
    expect(await host.run('readlink /proc/$(systemctl show --value -p MainPID kimberlite)/exe')).toBe(
      '/usr/local/bin/node\n',
    );
  await load.finish();
});
