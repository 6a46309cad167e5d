import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { expect, test } from 'vitest';
import { cleanUp } from '../../../test/support/cleanup.ts';
import { directoryForTest } from '../../../test/support/files.ts';
import { freePort } from '../../../test/support/ports.ts';
import { judge } from '../src/checks/judge.ts';
import { surveyHosts } from '../src/checks/survey.ts';

const machine = { memoryBytes: 4e9, directory: '/d', freeBytes: 2e10, isInMemory: false, isClockSynchronized: true };
const good = {
  host: { name: 'a' },
  state: 'fresh',
  machine,
  clock: { minMs: -5, maxMs: 5 },
  syncMs: 1,
  opened: [],
  refused: [],
};

const findingsOf = (host: object, more = {}) =>
  judge(
    { hosts: [good, good, { ...good, ...host }], brokenLinks: [], domains: [], ...more },
    { dataBytes: 0, isHealthy: false },
  );

test.each([
  ['a slow connection', { clock: { minMs: -20, maxMs: 9000 } }, []],
  ['a drifting clock', { clock: { minMs: 400, maxMs: 9000 } }, [false]],
  ['a wrong clock', { clock: { minMs: -9000, maxMs: -2000 } }, [true]],
  ['no time service', { machine: { ...machine, isClockSynchronized: false } }, [false]],
  ['a small host', { machine: { ...machine, memoryBytes: 1e9, freeBytes: 1e9 }, syncMs: 50 }, [false, false, false]],
  ['a full disk', { machine: { ...machine, freeBytes: 0 }, syncMs: 'ENOSPC' }, [true, true]],
  ['a busy port', { refused: [{ code: 'EADDRINUSE' }] }, [true]],
  ['a failed probe', { machine: undefined, clock: { minMs: -Infinity, maxMs: Infinity } }, [false]],
])('judges %s, which never blocks the repair of a member', (_, host, fatal) => {
  expect(findingsOf(host).map(({ isFatal }) => isFatal)).toEqual(fatal);
  expect(findingsOf({ ...host, state: 'troubled' }).filter(({ isFatal }) => isFatal)).toEqual([]);
});

test.each([
  [[], ['the name has no address']],
  [[{ host: 'x', code: null, greeting: 'a' }], []],
  [[{ host: 'x', port: 80, code: 'ETIMEDOUT' }], ['x does not answer on port 80 (ETIMEDOUT)', 'no record reaches a']],
])('judges the records %j', (records, problems) => {
  const found = findingsOf({ opened: [{ key: 'http' }] }, { domains: [{ name: 'app.example', records }] });
  expect(found).toMatchObject(problems.map((problem) => ({ problem, isFatal: false })));
});

const [mib, gib] = [2 ** 20, 2 ** 30];
const disk = (device: number, freeBytes: number) => ({ directory: `/${device}`, device, freeBytes });
const [large, root] = [disk(1, 100 * gib), disk(2, 4 * gib)];

test.each([
  ['a new archive whose base exceeds its share of 4 GiB', { spool: root }, { archive: 'new' }, [true]],
  ['a working archive on that disk', { spool: root }, { archive: 'continued' }, [false]],
  ['that disk without an archiver', { spool: root }, {}, []],
  ['a small new archive on that disk', { spool: root, stateBytes: mib }, { archive: 'new' }, [false]],
  ['a new archive on a large disk', {}, { archive: 'new' }, []],
  ['a restore that fills the disk', { data: root }, { restoredBytes: 3 * gib }, [true]],
  ['its repetition', { data: root, leftoverBytes: 3 * gib }, { restoredBytes: 3 * gib }, [false]],
  [
    "a restore that takes the spool's space",
    { data: disk(3, 5.5 * gib), spool: disk(3, 5.5 * gib) },
    { archive: 'new', restoredBytes: gib },
    [true],
  ],
  ['a full disk for the builds', { builds: disk(2, mib) }, {}, [false]],
])('judges %s', (_, differences, cluster, fatal) => {
  const disks = {
    data: large,
    spool: large,
    builds: large,
    config: large,
    stateBytes: gib,
    leftoverBytes: 0,
    ...differences,
  };
  const survey = { hosts: [{ ...good, state: 'working', disks }], brokenLinks: [], domains: [] };
  expect(judge(survey, { dataBytes: 0, isHealthy: true, ...cluster }).map(({ isFatal }) => isFatal)).toEqual(fatal);
});

function open([program, ...args]: string[], onLine: (line: string) => void) {
  const child = spawn(program, args);
  createInterface({ input: child.stdout }).on('line', onLine);
  return {
    send: (line) => child.stdin.write(`${line}\n`),
    close: () => child.stdin.end(),
    ended: once(child, 'close').then(() => {}),
  };
}

test.runIf(process.platform === 'linux')(
  'the probes find a busy port and a broken link',
  { timeout: 60_000 },
  async () => {
    const [dataDir, address] = [directoryForTest(), '127.0.0.1'];
    const [free, busy, silent] = [await freePort(), await freePort(), await freePort()];
    const server = createServer().listen(busy, address);
    cleanUp(() => server.close());
    const candidate = (state: string, ...ports: number[]) => {
      const listeners = ports.map((port) => ({ key: 'peer', host: address, port, isTaken: state === 'working' }));
      return { host: { name: state, open }, address, nodePath: process.execPath, dataDir, state, listeners };
    };
    const { hosts, brokenLinks } = await surveyHosts(
      [candidate('fresh', free, busy), candidate('working', silent)],
      [],
    );
    expect(hosts[0]).toMatchObject({
      syncMs: expect.any(Number),
      disks: { data: { directory: dataDir }, stateBytes: 0 },
      opened: [{ port: free }],
      refused: [{ port: busy, code: 'EADDRINUSE' }],
    });
    expect([hosts[0].clock.minMs <= 0, hosts[0].clock.maxMs >= 0]).toEqual([true, true]);
    expect(brokenLinks).toMatchObject([{ listener: { port: silent }, code: 'ECONNREFUSED' }]);
    expect(readdirSync(dataDir)).toEqual([]);
  },
);
