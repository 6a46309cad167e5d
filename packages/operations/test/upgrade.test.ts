import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DraftDirectory } from '../src/cluster/draft.ts';
import { isOperatorsUnit } from '../src/cluster/software.ts';
import { SpecFile } from '../src/cluster/spec-file.ts';
import { importSettings } from '../src/cluster/takeover.ts';
import {
  chooseBuild,
  confirmed,
  heldProtocol,
  onlyBuild,
  type Pins,
  readPins,
  wayBack,
} from '../src/cluster/upgrade.ts';
import { layout, shippedUnit } from '../src/hosts/index.ts';
import { scratch } from './local-ssh.ts';

const [old, next, corrected] = [
  { id: '0.9.0-aaa', protocol: 9 },
  { id: '0.10.0-bbb', protocol: 10 },
  { id: '0.10.0-ccc', protocol: 10 },
];
const choose = (pins: Pins | undefined, version: string | undefined, own = next, protocolInForce = 9): Pins =>
  chooseBuild({ pins, version, own, protocolInForce });
const trial = choose(onlyBuild(old), '0.10.0');

test("a colleague's older, newer or rebuilt command changes nothing", () => {
  for (const own of [old, next, corrected]) {
    for (const version of ['0.9.0', undefined]) expect(choose(onlyBuild(old), version, own)).toEqual(onlyBuild(old));
    expect(choose(trial, '0.10.0', own)).toEqual(trial);
  }
});

test('a command installs only its own version', () => {
  expect(choose(undefined, undefined)).toEqual(onlyBuild(next));
  for (const pins of [undefined, trial]) expect(() => choose(pins, '0.11.0')).toThrow('Run it from Kimberlite 0.11.0');
});

test('the old protocol is held through an upgrade, a rollback and a second attempt, until the confirmation', () => {
  const back = choose(trial, wayBack(trial));
  const again = choose(back, '0.10.0', corrected);
  expect(
    [trial, back, again, confirmed(again)].map((pins) => [pins.current, heldProtocol(pins), wayBack(pins)]),
  ).toEqual([
    [next.id, 9, '0.9.0'],
    [old.id, 9, undefined],
    [corrected.id, 9, '0.9.0'],
    [corrected.id, undefined, undefined],
  ]);
});

test('there is no way back after the confirmation, or once the new protocol is in force', () => {
  expect(() => choose(confirmed(trial), '0.9.0', old)).toThrow('its confirmed version is 0.10.0');
  expect(() => choose(trial, '0.9.0', next, 10)).toThrow('protocol version 10 is in force');
});

test('after a takeover, the archivers follow an upgrade but not its rollback', () => {
  const upgraded = choose({ ...onlyBuild(old), archiver: '0.9.1-ddd' }, '0.10.0');
  expect([upgraded.archiver, choose(upgraded, '0.9.0').archiver]).toEqual([next.id, next.id]);
});

test('builds of one version are chosen by their ids', () => {
  const pins = choose(onlyBuild(next), corrected.id, corrected);
  expect([pins.current, choose(pins, wayBack(pins), corrected).current]).toEqual([corrected.id, next.id]);
});

test.each(['', '{}', '{"current":"../x","builds":[{"id":"../x","protocol":1}]}'])(
  'builds.json with %j is refused',
  (text) => {
    const path = scratch();
    writeFileSync(join(path, 'builds.json'), text);
    expect(() => readPins(new DraftDirectory(path))).toThrow('is damaged');
  },
);

test("a takeover moves the hosts' edits to cluster.yaml, except for a node's own keys and secrets", () => {
  const path = scratch();
  writeFileSync(join(path, 'cluster.yaml'), 'hosts: [a, b]\nsettings: { logLevel: warn }\n');
  const file = new SpecFile(new DraftDirectory(path));
  const base = { dataDir: '/old', deploys: 'allow', cacheBytes: '1' };
  const own = { dataDir: '/new', deploys: 'allow', peerSecret: 'secret' };
  const nodes = [{ zone: 'east', clientsMax: '5' }, {}].map((edits, index) => ({
    index,
    entry: { replica: index, address: '', base },
    config: { ...own, logLevel: 'debug', publicTenants: ['1', '2'], ...edits },
  }));
  expect(importSettings(file, nodes)).toEqual([own, own]);
  expect(file.spec.settings).toEqual({ logLevel: 'warn', publicTenants: ['1', '2'] });
  expect(file.spec.hosts).toEqual([
    { ssh: 'a', zone: 'east', settings: { clientsMax: '5' } },
    { ssh: 'b', settings: {} },
  ]);
});

test('a takeover replaces a unit only if its directives are the shipped ones', () => {
  const unit = shippedUnit(layout.node.unit);
  const installed = [undefined, `# Mine\n${unit}`, unit.replace('ProtectHome=yes', '')];
  expect(installed.map((text) => isOperatorsUnit(text, unit))).toEqual([false, false, true]);
});
