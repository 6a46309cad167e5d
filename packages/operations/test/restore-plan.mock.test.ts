import { fail } from '@kimberlite/tooling';
import { describe, expect, test, vi } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';
import { DraftDirectory } from '../src/cluster/draft.ts';
import { findSource } from '../src/cluster/restore-bucket.ts';
import { planReplacement, successionOf } from '../src/cluster/restore-plan.ts';

const { findArchive, clustersBelow } = vi.hoisted(() => ({ findArchive: vi.fn(), clustersBelow: vi.fn() }));
vi.mock('@kimberlite/backup', async (original) => ({
  ...(await original<object>()),
  findArchive,
  clustersBelow,
  readRestoreRecord: async () => null,
}));

/** The clusters that a restore from `from` marks, while the archivers of those in `live` keep renewing their leases. */
async function marked({ line = ['own'], from = 'own', live = [], answers = false, abandoned = undefined }) {
  let beat = 0;
  const archive = (cluster: string) => ({
    cluster,
    location: cluster,
    ranges: [{ lastOp: 7 }],
    pulse: live.includes(cluster) ? `${beat}` : null,
  });
  findArchive.mockImplementation(async (location) => archive(location));
  const setting = {
    options: { setAside: answers },
    directory: new DraftDirectory(directoryForTest()),
    spec: { hosts: [] },
    ports: { pause: async () => void beat++ },
    messages: { warn() {} },
  };
  const source = {
    archive: archive(from),
    newest: archive(from),
    known: ['earlier', 'own', 'next'].map(archive),
    unreadable: [],
    later: [],
    line,
  };
  const plan = await planReplacement(setting, { source, targets: [], answers, abandoned });
  return (await successionOf(setting, plan, 1)).replaced.map(({ cluster }) => cluster);
}

test.each([
  ["the directory's cluster and its successor", { line: ['own', 'next'], from: 'next' }, ['own', 'next']],
  ['no earlier cluster whose archive it reads', { from: 'earlier' }, ['own']],
  [
    'what an interrupted restore had yet to mark',
    { abandoned: { replaced: [{ cluster: 'earlier' }], formerHosts: [] } },
    ['own', 'earlier'],
  ],
  ['nothing if it reads another backup while the cluster runs out of reach', { from: 'snapshot', live: ['own'] }, []],
  [
    'nothing if it stops an old cluster whose successor runs elsewhere',
    { line: ['own', 'next'], live: ['next'], answers: true },
    [],
  ],
])('a restore marks %s', async (_, scenario, expected) => {
  expect(await marked(scenario)).toEqual(expected);
});

test.each([false, true])('a restore refuses an archive that is still written (a node answers: %s)', async (answers) => {
  await expect(marked({ live: ['own'], answers })).rejects.toThrow('an archiver writes to own');
});

describe('in a bucket without records', () => {
  const to = 's3://backups/app';
  const clusters = ['earlier', 'own', 'next'];

  /** Plans a restore from the directory of `own`. The archives in `broken` cannot be read, and 'list' is the listing. */
  async function planned({ from = undefined, live = [], broken = [], answers = false }) {
    let beat = 0;
    const failIfBroken = (name: string): void => {
      if (broken.includes(name)) throw fail('BackupDamaged', `${name} is damaged.`);
    };
    clustersBelow.mockImplementation(async () => failIfBroken('list') ?? clusters);
    findArchive.mockImplementation(async (location) => {
      const cluster = location.split('/').at(-1);
      failIfBroken(cluster);
      const firstPosition = 10 * clusters.indexOf(cluster);
      const ranges = [{ lastOp: 7, firstPosition, lastPosition: firstPosition + 9 }];
      return { cluster, location, ranges, pulse: live.includes(cluster) ? `${beat}` : null };
    });
    const warnings: string[] = [];
    const messages = { warn: (text: string) => warnings.push(text) };
    const options = { from: from && `${to}/${from}`, until: { type: 'position', position: 15 }, setAside: answers };
    const source = await findSource({ clusterId: 'own', messages }, { to }, messages, options);
    const directory = new DraftDirectory(directoryForTest());
    const setting = { options, directory, spec: { hosts: [] }, ports: { pause: async () => void beat++ }, messages };
    const { replaced } = await planReplacement(setting, { source, targets: [], answers, abandoned: undefined });
    return { replaced, warnings: warnings.join('\n') };
  }

  test('a later cluster that runs stops a restore, unless that names its archive', async () => {
    expect(await planned({})).toEqual({ replaced: ['own'], warnings: '' });
    await expect(planned({ live: ['next'] })).rejects.toThrow(`still running: an archiver writes to ${to}/next`);
    expect(await planned({ live: ['next'], from: 'own' })).toEqual({
      replaced: ['own'],
      warnings: expect.stringContaining(`an archiver writes to ${to}/next`),
    });
  });

  test.each(['list', 'next', 'own'])('a running cluster is not marked if reading %s fails', async (name) => {
    const { replaced, warnings } = await planned({ from: 'earlier', live: ['own'], broken: [name] });
    expect([replaced, warnings]).toEqual([[], expect.stringContaining(`${name} is damaged`)]);
  });

  test.each([
    ['whose lease has ended', { broken: ['list'] }],
    ['that the restore stops', { broken: ['own'], answers: true }],
  ])('a cluster %s is marked despite such a failure', async (_, scenario) => {
    expect((await planned({ from: 'earlier', ...scenario })).replaced).toEqual(['own']);
  });
});
