import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fail } from '@kimberlite/tooling';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { created, describeKills, needsRestart, reloads, renew, setUp, three } from './cluster-up-fixture.ts';
import { configIn, emptyHost } from './fake-hosts.ts';

afterEach(() => vi.useRealTimers());

describeKills(7);

describe('a change', () => {
  it('touches nothing if the hosts match', async () => {
    const { up, world } = await created();
    const before = structuredClone(world.hosts);
    expect(await up()).toBe('unchanged');
    expect(world.hosts).toEqual(before);
  });

  it('writes nothing in a dry run, or if the operator declines', async () => {
    const { up, world, directory } = setUp();
    expect(await up({ requests: { dryRun: true } })).toBe('planned');
    expect(await up({ confirm: async () => false })).toBe('Declined');
    expect(existsSync(directory)).toBe(false);
    expect(Object.values(world.hosts)).toEqual(three.map(emptyHost));
  });

  it('restarts the primary last, and each node once although two runs start together', async () => {
    const { up, world, edit } = await created();
    world.primary = 1;
    edit(needsRestart);
    expect(await Promise.all([up(), up()])).toEqual(['changed', 'ClusterLocked']);
    expect(world.actions).toEqual(['restart db-0', 'restart db-2', 'restart db-1']);
  });

  it('restarts a node whose files an interrupted run has only written', async () => {
    const { up, world, edit, inForce } = await created();
    const ports = world.ports();
    const service = () => Promise.reject(fail('Killed', 'killed'));
    edit(needsRestart);
    expect(await up({ ports: { ...ports, control: (host) => ({ ...ports.control(host), service }) } })).toBe('Killed');
    await up();
    expect(inForce('clientsMax')).toEqual(['100', '100', '100']);
  });

  it('stops when another host fails meanwhile', async () => {
    const { run, world, edit } = await created();
    world.primary = 0;
    world.onAction = () => (world.hosts['db-0'].isOn = false);
    edit(needsRestart);
    await expect(run()).rejects.toThrow('restarting db-2, which could cost the quorum: db-0 does not answer');
  });

  it('renews certificates with a host down, and names the restarts that remain', async () => {
    const { run, up, world, edit, hasLoadedCertificate } = await created();
    world.hosts['db-2'].isOn = false;
    edit(needsRestart);
    await expect(run(renew)).rejects.toThrow(/Cannot reach db-2[^]*db-0 needs a restart \(clientsMax\)/);
    expect([0, 1, 2].map(hasLoadedCertificate)).toEqual([true, true, false]);
    world.hosts['db-2'].isOn = true;
    expect(await up()).toBe('changed');
    expect(hasLoadedCertificate(2)).toBe(true);
  });

  it('starts a node that keeps failing with its new certificate, even if it was active for a moment', async () => {
    const { up, world, hasLoadedCertificate } = await created();
    Object.assign(world.hosts['db-2'], { process: null, failsAtMs: world.nowMs + 1000 });
    expect(await up(renew)).toBe('changed');
    expect(world.actions).toEqual(['reload db-1', 'reload db-0', 'restart db-2']);
    expect([0, 1, 2].map(hasLoadedCertificate)).toEqual([true, true, true]);
  });

  it('restarts four of five nodes while the fifth is down', async () => {
    const { up, world, edit, inForce } = await created([...three, 'db-3', 'db-4']);
    world.hosts['db-4'].isOn = false;
    edit(needsRestart);
    expect(await up()).toBe('ChangesRemain');
    expect(inForce('clientsMax')).toEqual(['100', '100', '100', '100', undefined]);
  });

  it.each([
    ['check', needsRestart, 'ConfigInvalid', 0],
    ['contact', needsRestart, 'ServiceFailed', 2],
    ['reload', reloads, 'ServiceFailed', 2],
  ])('goes no further than the first node if its %s fails', async (fault, text, code, actions) => {
    const { up, world, edit } = await created();
    const before = structuredClone(Object.values(world.hosts).map(({ files }) => files));
    world.fault = (files) => (configIn(files)['clientsMax'] || configIn(files)['logLevel'] ? fault : undefined);
    edit(text);
    expect(await up()).toBe(code);
    expect(Object.values(world.hosts).map(({ process }) => process.loaded)).toEqual(before);
    expect(world.actions).toHaveLength(actions);
  });

  it('does not restart a node that has refused its module', async () => {
    const { up, world, edit } = await created();
    world.fault = () => 'module';
    edit(needsRestart);
    expect([await up(), world.actions]).toEqual(['ConfigInvalid', []]);
    world.fault = () => undefined;
    expect(await up()).toBe('changed');
  });

  it.each([
    [400, 'unchanged'],
    [500, 'changed'],
    [800, 'changed'],
  ])('leaves the certificates after %i days %s', async (days, outcome) => {
    const { up, world, hasLoadedCertificate } = await created();
    vi.setSystemTime((world.nowMs += days * 86_400_000));
    expect([await up(), await up()]).toEqual([outcome, 'unchanged']);
    expect(hasLoadedCertificate(0)).toBe(true);
  });

  it("adds a balancer's name to the certificates, and keeps the dashboards among the origins", async () => {
    const { run, edit, directory, inForce } = await created();
    edit('settings: { allowedHosts: lb.example, allowedOrigins: [https://shop.example] }\n');
    await run();
    expect(new X509Certificate(readFileSync(join(directory, 'node-1.pem'))).checkHost('lb.example')).toBeDefined();
    expect(inForce('allowedOrigins', 'loaded')[0]).toContain('https://db-2:7023');
  });

  it.each([
    ['settings:\n  loglevel: debug\n', /:9: settings.loglevel is not a configuration key. Did you mean "logLevel"/],
    ['settings:\n  clientsMax: many\n', /:9: settings.clientsMax /],
    ['settings:\n  dataDir: /mnt\n', /:9: settings.dataDir .*mount the volume/],
  ])('names the line of the bad setting in %j', async (text, message) => {
    const { run, edit } = await created();
    edit(text);
    await expect(run()).rejects.toThrow(message);
  });
});

describe('no member is formatted', () => {
  it.each([
    ['a wiped host', ['db-1'], emptyHost(), 'ChangesRemain'],
    ['wiped hosts', three, emptyHost(), 'DataMissing'],
    ['an unmounted volume', ['db-1'], { hasData: false, process: null }, 'ChangesRemain'],
    ['unmounted volumes', three, { hasData: false, process: null }, 'DataMissing'],
  ])('on %s', async (_, names, damage, code) => {
    const { up, world } = await created();
    for (const name of names) Object.assign(world.hosts[name], damage);
    expect(await up()).toBe(code);
    expect(world.actions).toEqual([]);
  });

  it('from a copy of the directory that was made during the creation', async () => {
    const { up, world, keepCopy, useCopy } = setUp();
    for (let operation = 10; world.actions.length === 0; operation += 5) await up({ ports: world.ports(operation) });
    keepCopy();
    await up();
    useCopy();
    for (const name of three) Object.assign(world.hosts[name], { hasData: false, process: null });
    expect(await up()).toBe('DirectoryOutdated');
    expect(await up({ requests: { overwrite: true } })).toBe('DataMissing');
    Object.assign(world.hosts, { 'db-0': emptyHost(), 'db-1': emptyHost() });
    world.hosts['db-2'].isOn = false;
    expect(await up()).toBe('HostUnreachable');
  });

  it("without the directory, or with another cluster's", async () => {
    const [{ up, directory }, other] = [await created(), await created()];
    rmSync(directory, { recursive: true });
    expect([await up(), await up({ directory: other.directory })]).toEqual(['WrongCluster', 'WrongCluster']);
    expect(existsSync(directory)).toBe(false);
  });

  it('under a second name', async () => {
    const { run, up, world, directory } = await created();
    const list = (hosts: string) => writeFileSync(join(directory, 'cluster.yaml'), `hosts: [${hosts}]`);
    world.aliases['first'] = 'db-0';
    list('db-0, db-1, first');
    await expect(run({ flags: [] })).rejects.toThrow('is the same host as db-0');
    list('db-2, db-1, { ssh: first, address: 10.0.0.1 }');
    expect(await up({ flags: [] })).toBe('WrongHost');
    list('db-2, db-1, first');
    expect(await up({ flags: [] })).toBe('unchanged');
  });
});

it("an old copy of the directory undoes a colleague's change only with --overwrite", async () => {
  const { up, edit, keepCopy, useCopy, inForce } = await created();
  keepCopy();
  edit(reloads);
  await up();
  useCopy();
  expect(await up()).toBe('DirectoryOutdated');
  expect(inForce('logLevel', 'loaded')).toEqual(['debug', 'debug', 'debug']);
  expect([await up({ requests: { overwrite: true } }), await up()]).toEqual(['changed', 'unchanged']);
});
