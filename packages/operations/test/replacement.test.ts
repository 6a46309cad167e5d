import { fail } from '@kimberlite/tooling';
import { describe, expect, test } from 'vitest';
import { markHost } from '../src/cluster/replacement.ts';
import { estimateState } from '../src/cluster/restore-checks.ts';
import { defaultArchive } from '../src/cluster/restore-source.ts';
import { withWorkingKey } from '../src/cluster/store-key.ts';
import { created, needsRestart, setUp, three } from './cluster-up-fixture.ts';
import { configIn } from './fake-hosts.ts';

const msAt = (hour: number): number => Date.UTC(2026, 0, 1, hour);
const timeAt = (hour: number): string => new Date(msAt(hour)).toISOString();
const at = (hour: number) => ({ type: 'timestamp', timestamp: msAt(hour) * 1000 }) as const;

/** The archive of a cluster that ran between two hours. One that starts after hour 0 was restored. */
const archive = (cluster: string, start: number, end: number, records = {}) => ({
  cluster,
  location: `s3://b/${cluster}`,
  lastWrite: timeAt(end),
  ranges: [
    {
      lastOp: end,
      firstPosition: 0,
      lastPosition: (start === 0 ? 0 : msAt(start) * 1000) + end,
      from: start === 0 ? null : timeAt(start),
      to: timeAt(end),
    },
  ],
  origin: null,
  replaced: null,
  ...records,
});
const replacedBy = (by: string, hour: number) => ({ replaced: { by, atMs: msAt(hour), lastOp: hour } });

describe('the archive that a restore reads by default', () => {
  const choice = (archives, own: string, until?): string => {
    try {
      return defaultArchive(archives, own, until).cluster;
    } catch (error) {
      return error.report.code;
    }
  };
  const ask = 'AmbiguousArchive';
  const line = [archive('a', 0, 3, replacedBy('b', 3)), archive('b', 4, 6, replacedBy('c', 6)), archive('c', 7, 9)];
  const ranOn = [archive('a', 0, 5, replacedBy('b', 3)), archive('b', 4, 9)];

  test.each([
    ['an unrecorded rehearsal, after which the cluster went on', [archive('a', 0, 9), archive('r', 4, 5)], 'a', ask],
    ['an unrecorded cluster that began later', [archive('a', 0, 3), archive('b', 4, 9)], 'a', ask],
    ["that rehearsal's directory", [archive('a', 0, 9), archive('r', 4, 5)], 'r', ask],
    ['an unrecorded predecessor', [archive('a', 0, 3), archive('b', 4, 9)], 'b', 'b'],
    ['a copy of the directory from before two restores', line, 'a', 'c'],
    ['a replaced cluster that ran on', ranOn, 'a', ask],
    ['its successor, which was written to last', ranOn, 'b', 'b'],
    ['a successor without an archive', [archive('z', 0, 1), archive('a', 2, 3, replacedBy('b', 3))], 'b', 'a'],
    ['a replaced cluster whose successor has no archive', [archive('a', 0, 3, replacedBy('b', 3))], 'a', 'a'],
    ['no archive of its own, and one other', [archive('a', 0, 3)], 'b', 'a'],
    ['no archive of its own, and two others', [archive('a', 0, 3), archive('r', 4, 5)], 'b', ask],
    ['marks in a circle', [archive('a', 0, 3, replacedBy('b', 3)), archive('b', 4, 6, replacedBy('a', 6))], 'a', 'b'],
  ])('with %s', (_, archives, own, expected) => {
    expect([choice(archives, own), choice(archives.toReversed(), own)]).toEqual([expected, expected]);
  });

  test('is that of the cluster which ran at the target', () => {
    expect([2, 5, 8].map((hour) => choice(line, 'a', at(hour)))).toEqual(['a', 'b', 'c']);
    const rehearsed = [archive('a', 0, 6), archive('r', 4, 8)];
    expect([2, 5, 7].map((hour) => choice(rehearsed, 'a', at(hour)))).toEqual(['a', ask, ask]);
    const revived = [archive('a', 0, 9), archive('b', 4, 6)];
    expect([2, 5, 7].map((hour) => choice(revived, 'b', at(hour)))).toEqual(['a', 'b', ask]);
  });

  test('is not that of a replaced cluster whose hosts returned', () => {
    const origin = { from: 'a', position: 2, atMs: msAt(2) };
    const [a, b, c] = [
      archive('a', 0, 6, replacedBy('b', 2)),
      archive('b', 2, 7, { origin, ...replacedBy('c', 7) }),
      archive('c', 8, 9),
    ];
    expect([1, 5].map((hour) => choice([a, b, c], 'c', at(hour)))).toEqual(['a', 'b']);
    expect([2, 5].map((position) => choice([a, b, c], 'c', { type: 'position', position }))).toEqual(['a', ask]);
    // Without the successor's archive, and without the mark.
    expect([choice([a, c], 'c', at(5)), choice([archive('a', 0, 6), b, c], 'c', at(5))]).toEqual([ask, ask]);
  });

  test('is not that of an old copy of the directory at a time when its successor ran', () => {
    expect([2, 5].map((hour) => choice(ranOn, 'a', at(hour)))).toEqual(['a', ask]);
  });

  test('is not guessed: each candidate is listed with its origin and last write', () => {
    const lines = [
      "s3://b/a (this directory's cluster)\n  origin: created empty\n  last write: 2026-01-01T09:00:00.000Z",
      's3://b/r\n  origin: restored at about 2026-01-01T04:00:00.000Z, from an unrecorded source',
    ];
    expect(() => defaultArchive([archive('r', 4, 5), archive('a', 0, 9)], 'a', undefined)).toThrow(lines.join('\n'));
  });
});

describe('a host that a restore has marked', () => {
  async function marked(cluster?: string) {
    const fixture = await created();
    const { world } = fixture;
    const ports = {
      ...world.ports(),
      host: (name: string) => ({
        name,
        run: async (command) => {
          if (command.join().includes('disable --now')) world.hosts[name].process = null;
          return { code: 0, stdout: '', stderr: '' };
        },
      }),
    };
    const replaced = [{ cluster: cluster ?? configIn(world.hosts['db-0'].files)['clusterId'], lastOp: 1 }];
    const mark = (name: string) =>
      markHost(ports, ports.host(name), 's3://backups', { by: 'b'.repeat(32), atMs: 0, replaced });
    return {
      ...fixture,
      mark,
      revive: (options = {}) => fixture.up({ ports, requests: { revive: true }, ...options }),
    };
  }

  test('stops, and keeps `up` from starting any node until the cluster is revived', async () => {
    const { world, up, mark, revive, inForce } = await marked();
    for (const name of [...three, 'db-0']) await mark(name);
    expect([await up(), await up({ requests: { overwrite: true } })]).toEqual(['ClusterReplaced', 'ClusterReplaced']);
    expect([world.actions, three.map((name) => world.hosts[name].process)]).toEqual([[], [null, null, null]]);
    expect([await revive(), await up()]).toEqual(['changed', 'unchanged']);
    expect(inForce('replica')).toEqual(['0', '1', '2']);
  });

  test('is revived by a drastic plan, as a rebuild is and a creation or a restart is not', async () => {
    const asked: boolean[] = [];
    const confirm = async (plan) => asked.push(plan?.isDrastic) === 0;
    await setUp().up({ confirm });
    const { up, edit, mark, revive } = await marked();
    edit(needsRestart);
    await up({ confirm });
    await up({ confirm, requests: { rebuild: 'db-0' } });
    for (const name of three) await mark(name);
    await revive({ confirm });
    expect(asked).toEqual([false, false, true, true]);
  });

  test('is not revived from an outdated copy of the directory', async () => {
    const { run, mark, revive, keepCopy, useCopy } = await marked();
    keepCopy();
    await run({ requests: { renewCertificates: true } });
    for (const name of three) await mark(name);
    useCopy();
    expect(await revive()).toBe('DirectoryOutdated');
  });

  test('is left alone if it runs another cluster by now', async () => {
    const { up, mark } = await marked('a'.repeat(32));
    await mark('db-0');
    expect(await up()).toBe('unchanged');
  });
});

test.each([
  ['no host is left', [], 100],
  ['the log has added data', ['300\n200\n', '900\n', ''], 500],
  ['the hosts have data from after the target', ['5000\n'], 1100],
])('the size of a restored state is estimated if %s', async (_, listings, expected) => {
  const ports = { control: () => ({ facts: async () => ({ config: { dataDir: '/data' } }) }) };
  const hosts = listings.map((stdout) => ({ run: async () => ({ stdout }) }));
  expect(await estimateState(ports, hosts, { base: 100, log: 1000 })).toBe(expected);
});

describe("the bucket's access key", () => {
  const keyOf = (id: string) => ({ AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: `secret of ${id}` });
  const saved = { ...keyOf('saved'), AWS_ENDPOINT_URL: 'http://127.0.0.1:1' };
  const own = {
    ...keyOf('own'),
    AWS_ENDPOINT_URL: 'http://127.0.0.1:2',
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_CONFIG_FILE: '/nonexistent',
    AWS_SHARED_CREDENTIALS_FILE: '/nonexistent',
  };
  const accepting =
    (id: string, code = 'StoreRefused') =>
    async (env) =>
      env.AWS_ACCESS_KEY_ID === id ? env.AWS_ENDPOINT_URL : Promise.reject(fail(code, 'No.'));

  test("is this machine's only if the saved one is refused, and goes to the saved endpoint", async () => {
    const result = saved.AWS_ENDPOINT_URL;
    expect(await withWorkingKey(saved, own, accepting('saved'))).toEqual({ result, key: null });
    expect(await withWorkingKey(saved, own, accepting('own'))).toEqual({ result, key: keyOf('own') });
    await expect(withWorkingKey(saved, own, accepting('own', 'StoreUnavailable'))).rejects.toThrow('No.');
    await expect(withWorkingKey(saved, own, accepting('neither'))).rejects.toThrow('refuses both');
  });

  test('is never a temporary one, which would expire on the hosts', async () => {
    const temporary = { ...own, AWS_SESSION_TOKEN: 'token' };
    await expect(withWorkingKey(saved, temporary, accepting('own'))).rejects.toThrow('a lasting one');
  });
});
